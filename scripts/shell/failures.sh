# shellcheck shell=bash
# Collects what the last line of scripts/test names. Sourced, not run.
#
# TEST_FAILURES is the directory for that. It is not set if a tier runs without scripts/test.

# note_failure WHAT: names a test, or whatever else has failed.
note_failure() { [ -z "${TEST_FAILURES:-}" ] || echo "${*//$'\n'/ }" >>"$TEST_FAILURES/names"; }

# note_command COMMAND: for the trap on ERR. The last such command is named if `note_failure` has named nothing.
note_command() {
  local command=${1//$'\n'/ }
  case $command in
    *scripts/setup* | *scripts/environment*) echo "the installation of packages ($command)" ;;
    *scripts/build*) echo "the build" ;;
    *) echo "the command $command" ;;
  esac >"$TEST_FAILURES/command"
}
