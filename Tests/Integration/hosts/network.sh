# shellcheck shell=bash
# Simulated hosts: each is a network namespace with a name, addresses, a home directory and a hosts file. A bridge in
# another namespace connects them. They have no connection to the network of this host, or to those of other tests.
# Sourced after common.sh.

: "${work:?}"
hosts=(alpha beta gamma delta)
# The user's host, which runs no nodes.
laptop=laptop
# The process ID makes the names of the namespaces unique on this host.
prefix=byzsgd-$$

namespace() { echo "$prefix-$1"; }

# address HOST: 10.77.0.3 for the third host, and fd77::3 in IPv6.
address() { echo "10.77.0.$(number "$1")"; }
address6() { echo "fd77::$(number "$1")"; }

number() {
  local host number=1
  for host in "${hosts[@]}" "$laptop"; do
    [ "$host" != "$1" ] || break
    number=$((number + 1))
  done
  echo "$number"
}

# home HOST: the home directory of its user, with the files that only this host has.
home() { echo "$work/$1"; }

make_network() {
  undo_later remove_network
  ip netns add "$(namespace switch)" ||
    fail "cannot create network namespaces; a container must be privileged"
  ip -n "$(namespace switch)" link add bridge type bridge
  ip -n "$(namespace switch)" link set bridge up
  local host
  for host in "${hosts[@]}" "$laptop"; do make_host "$host"; done
}

make_host() {
  local host=$1 space
  space=$(namespace "$host")
  mkdir -p "$(home "$host")" "/etc/netns/$space"
  print_hosts_file >"/etc/netns/$space/hosts"
  # Each host has its own home directory for root, with its own ~/.ssh. The password `*` permits logins by key, even if
  # root is locked here.
  sed "s|^root:.*|root:x:0:0:root:$(home "$host"):/bin/bash|" /etc/passwd >"/etc/netns/$space/passwd"
  sed 's|^root:[^:]*|root:*|' /etc/shadow >"/etc/netns/$space/shadow"
  chmod 600 "/etc/netns/$space/shadow"

  ip netns add "$space"
  ip -n "$(namespace switch)" link add "$host" type veth peer name eth0 netns "$space"
  ip -n "$(namespace switch)" link set "$host" master bridge up
  ip -n "$space" link set lo up
  ip -n "$space" link set eth0 up
  ip -n "$space" address add "$(address "$host")/24" dev eth0
  # `nodad` skips the detection of duplicate addresses, which takes a second.
  ip -n "$space" address add "$(address6 "$host")/64" dev eth0 nodad
}

print_hosts_file() {
  echo "127.0.0.1 localhost"
  local host
  for host in "${hosts[@]}" "$laptop"; do
    echo "$(address "$host") $host"
    echo "$(address6 "$host") $host-6"
  done
}

remove_network() {
  local host
  for host in "${hosts[@]}" "$laptop" switch; do
    end_processes_on "$host"
    ip netns del "$(namespace "$host")" 2>/dev/null || true
    rm -rf "/etc/netns/$(namespace "$host")"
  done
  rmdir --ignore-fail-on-non-empty /etc/netns 2>/dev/null || true
}

# end_processes_on HOST: all processes in the namespace belong to this test.
end_processes_on() {
  local pids
  while mapfile -t pids < <(ip netns pids "$(namespace "$1")" 2>/dev/null) && [ ${#pids[@]} -gt 0 ]; do
    kill -9 "${pids[@]}" 2>/dev/null || true
    # Collects the exit statuses of this shell's own children.
    wait "${pids[@]}" 2>/dev/null || true
  done
}

# programs_on HOST: the command lines of its processes.
programs_on() { ip netns pids "$(namespace "$1")" | xargs --no-run-if-empty ps -o args= -p; }

# on HOST COMMAND...: runs a command there, in the home directory.
on() { (exec_on "$@"); }

# exec_on HOST COMMAND...: the same, but replaces this shell. So after `exec_on HOST COMMAND &`, $! is the process ID of
# the command.
exec_on() {
  local host=$1
  shift
  cd "$(home "$host")" || exit
  # shellcheck disable=SC2016  # The inner shell expands these.
  HOME=$(home "$host") exec ip netns exec "$(namespace "$host")" \
    unshare --uts sh -c 'hostname "$0" && exec "$@"' "$host" "$@"
}

# install_program [OPTION]...: puts `byzsgd` into $work/bin, and that into the PATH. It adds the options to `propose`.
# `accept` gets a terminal on which "yes" is typed, unless it prints JSON.
install_program() {
  mkdir "$work/bin"
  cat >"$work/bin/byzsgd" <<END
#!/usr/bin/env bash
case "\$*" in
  propose\ *) set -- "\$@" ${*@Q} ;;
  accept\ *--json*) ;;
  accept\ *) SHELL=\$BASH exec script --quiet --return --command "exec '${program:?}' \${*@Q}" /dev/null <<<yes ;;
esac
exec "$program" "\$@"
END
  chmod +x "$work/bin/byzsgd"
  PATH=$work/bin:$PATH
}

# Disconnects a host from the switch, and reconnects it. Its addresses and routes stay.
unplug() { ip -n "$(namespace switch)" link set "$1" down; }
plug_in() { ip -n "$(namespace switch)" link set "$1" up; }
