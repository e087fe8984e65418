# shellcheck shell=bash
# The hosts of the guide for organisations. Two of them accept no connections, know no name but that of their proxy, and
# can reach nothing else. That proxy is Squid, with a password. Sourced after network.sh and console.sh.

: "${work:?}" "${root:?}" "${program:?}"
hosts=(alpha cloud ward rack lab delta)
workers=(alpha ward lab delta)
laptop=proxy
declare -A names=([alpha]=alpha [cloud]=beta/cloud [ward]=beta/ward [rack]=gamma/rack [lab]=gamma/lab [delta]=delta)
password=pass-$RANDOM$RANDOM
guide=$root/Documentation/organisations.md
steps=80

make_hospitals() {
  local host
  make_network
  mkdir "$work/mail"
  install_program --set training.steps=$steps
  ln -s /usr/bin/python3 "$work/bin"
  export BYZSGD_PYTHON=${BYZSGD_PYTHON:-/usr/bin/python3}
  unset XDG_STATE_HOME
  for host in ward lab; do close_firewall "$host"; done
  for host in "${hosts[@]}"; do
    copy_topologies "$(home "$host")"
    ln -s "$work/mail" "$(home "$host")"
    type_on "$host" "me=${names[$host]}"
  done
  configure_proxy
  start_proxy
}

close_firewall() {
  on "$1" nft --file - <<END
table inet firewall {
  chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; }
  chain output {
    type filter hook output priority 0; policy drop; oif lo accept; ip daddr $(address "$laptop") tcp dport 3128 accept
  }
}
END
  print_hosts_file | grep --extended-regexp ' (localhost|proxy)$' >"/etc/netns/$(namespace "$1")/hosts"
  echo "https_proxy=http://${names[$1]%/*}:$password@proxy:3128" >"$(home "$1")/proxy.env"
}

configure_proxy() {
  local directory user
  directory=$(home proxy)
  # Squid gives up the rights of root.
  chmod 711 "$work"
  for user in beta gamma; do echo "$user:$(openssl passwd -apr1 "$password")"; done >"$directory/users"
  cat >"$directory/squid.conf" <<END
http_port 3128
auth_param basic program /usr/lib/squid/basic_ncsa_auth $directory/users
acl members proxy_auth REQUIRED
acl https port 443
http_access deny !CONNECT
http_access deny !https
http_access allow members
http_access deny all
visible_hostname proxy
pid_filename none
access_log none
cache_log /dev/null
pinger_enable off
END
}

start_proxy() {
  # Its shared memory must not outlive a kill.
  exec_on proxy sh -c 'mount -t tmpfs none /dev/shm && exec /usr/sbin/squid -N -d 1 -f squid.conf' \
    >"$work/squid.txt" 2>&1 &
  disown
  wait_until 60 "the proxy listens" on ward bash -c 'exec 2>/dev/null 3<>/dev/tcp/proxy/3128'
}

# print_commands TEXT: the block of the guide's section on firewalls that has this text.
print_commands() {
  print_sections "$guide" "Behind a firewall" "When a link fails" |
    awk -v RS= -v text="$1" '/^```/ && index($0, text)' | grep -v '^```'
}

# print_guide: the first part of the guide, with the commands that its section on firewalls replaces.
print_guide() {
  print_commands 'byzsgd init' >"$work/init.txt"
  print_commands 'byzsgd accept' >"$work/accept.txt"
  print_sections "$guide" "Prepare each host" "Summarise the whole run" |
    sed -e "/\$ byzsgd init/{N;r $work/init.txt" -e 'd}' -e "/ --site \$me /{r $work/accept.txt" -e 'd}' |
    sed -E 's/^all(\$ (python3|byzsgd (evaluate|export|verify)))/workers\1/' | for_each_host "${workers[*]}"
}
