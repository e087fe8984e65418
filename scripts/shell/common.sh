# shellcheck shell=bash
# Functions of all tests in shell: a temporary directory, checks, and waiting. Sourced, not run.

# shellcheck source=scripts/shell/program.sh
source "$(dirname "${BASH_SOURCE[0]}")/program.sh"
# Short, because the paths of sockets can have at most 107 characters.
work=$(mktemp -d --tmpdir byzsgd-hosts-XXXXXX)

# Commands to run at the end, the newest first.
undoing=()

undo_later() { undoing=("$*" "${undoing[@]}"); }

undo_all() {
  local status=$? command
  trap - EXIT
  # A second signal must not end the clean-up.
  trap : INT TERM HUP
  # Tiers are called run, and have their own name in the verdict.
  [ "$status" -eq 0 ] || [ "${0##*/}" = run ] || note_failure "the test ${0##*/}"
  for command in "${undoing[@]}"; do $command || true; done
  if [ "$status" -ne 0 ] && [ -n "${BYZSGD_KEEP:-}" ]; then
    echo "The files of the failed test are in $work." >&2
  else
    rm -rf "$work"
  fi
  exit "$status"
}
trap undo_all EXIT
# Exiting runs undo_all.
trap 'exit 130' INT
trap 'exit 143' TERM HUP

log() { echo "  $*" >&2; }

fail() {
  echo "FAILED: $*" >&2
  note_failure "$*"
  exit 1
}

# expect WHAT EXPECTED FOUND
expect() { [ "$2" = "$3" ] || fail "$1: expected $2, found ${3:-nothing}"; }

# Processes without which waiting is useless, as NAME=PID. Their output is in $work/NAME.txt.
needed=()

# wait_until SECONDS WHAT COMMAND...: waits until COMMAND succeeds. Fails if one of the needed processes ends before, or
# after SECONDS, which must be enough on a busy host.
wait_until() {
  local deadline=$((SECONDS + $1)) what=$2 child
  shift 2
  until "$@"; do
    for child in "${needed[@]}"; do
      ! has_ended "${child#*=}" || fail_with "${child%=*}" "${child%=*} ended before $what"
    done
    [ $SECONDS -lt $deadline ] || fail "timed out while waiting until $what"
    sleep 0.1
  done
}

# await_ends SECONDS: waits until all needed processes have ended, with status 0.
await_ends() {
  local seconds=$1 child status children=("${needed[@]}")
  needed=()
  for child in "${children[@]}"; do
    wait_until "$seconds" "${child%=*} ends" has_ended "${child#*=}"
    status=0
    wait "${child#*=}" || status=$?
    [ $status -eq 0 ] || fail_with "${child%=*}" "${child%=*} should end with status 0, not $status"
  done
}

# fail_with NAME REASON [LINES]: also prints the last lines (5) of the output of NAME.
fail_with() {
  tail -n "${3:-5}" "$work/$1.txt" >&2
  fail "$2"
}

# kill_child PID
kill_child() {
  kill -9 "$1"
  wait "$1" 2>/dev/null || true
}

# install_debian DIRECTORY RELEASE PACKAGE,...: installs a small Debian with these packages, from the mirror that this
# host uses.
install_debian() {
  debootstrap --variant=minbase --include="$3" "$2" "$1" \
    "$(apt-get indextargets --format "\$(REPO_URI)" 'Created-By: Packages' | head -n 1)" >"$work/debootstrap.txt" ||
    fail_with debootstrap "debootstrap should install Debian $2"
}

# copy_topologies DIRECTORY: copies `topologies` into it, without what builds and runs of the examples have left.
copy_topologies() {
  tar --create --directory="$root" --exclude=.build --exclude=runs topologies | tar --extract --directory="$1"
}

has_ended() { ! kill -0 "$1" 2>/dev/null; }

now() { date +%s.%N; }

# difference A B: A - B, with two decimal places.
difference() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", a - b }'; }
