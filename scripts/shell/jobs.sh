# shellcheck shell=bash
# Runs functions beside a script, and keeps their output apart from its own. Sourced after program.sh.

logs=${root:?}/.build/test-logs
mkdir -p "$logs"
# With their process groups, so that all their processes end.
end_jobs() { for job in $(jobs -pr); do kill -- "-$job" || true; done; }
trap end_jobs EXIT

declare -A jobs_by_name=()

# in_background FUNCTION: starts it. `await FUNCTION` prints its output, and returns its status.
in_background() {
  set -m
  "$1" >"$logs/$1.txt" 2>&1 </dev/null &
  jobs_by_name[$1]=$!
  set +m
}

await() {
  local status=0
  wait "${jobs_by_name[$1]}" || status=$?
  cat "$logs/$1.txt"
  return $status
}

# From now on, the calling job uses only the processor time that others leave.
use_spare_time() { renice --priority 19 "$BASHPID" >/dev/null; }
