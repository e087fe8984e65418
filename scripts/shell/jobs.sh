# shellcheck shell=bash
# Runs functions beside a script, and keeps their output apart from its own. Sourced after program.sh.

logs=${root:?}/.build/test-logs
mkdir -p "$logs"
declare -A jobs_by_name=()

# Ends the jobs that were not awaited, each with its process group. They may have failed, so their output is printed.
end_jobs() {
  local name
  for name in "${!jobs_by_name[@]}"; do
    kill -- "-${jobs_by_name[$name]}" 2>/dev/null || true
    echo "The output of $name so far:"
    await "$name" || true
  done
}
trap end_jobs EXIT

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
  unset "jobs_by_name[$1]"
  cat "$logs/$1.txt"
  return $status
}

# From now on, the calling job uses only the CPU time that others leave.
use_spare_time() { renice --priority 19 "$BASHPID" >/dev/null; }
