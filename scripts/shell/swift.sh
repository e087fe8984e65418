# shellcheck shell=bash
# What the tiers with tests in Swift share. Sourced, not run. It changes to the top of the project.

# shellcheck source=scripts/shell/program.sh
source "$(dirname "${BASH_SOURCE[0]}")/program.sh"
# shellcheck source=scripts/shell/jobs.sh
source "$(dirname "${BASH_SOURCE[0]}")/jobs.sh"
cd "$root" || exit

# require_tests quick|all: builds the quick tests, or builds and enables the slow ones, too.
require_tests() {
  export BYZSGD_TESTS=$1
  build_project --product byzsgdPackageTests
  require_files "$build/byzsgdPackageTests.xctest"
  echo "After $SECONDS s: the tests begin." >&2
}

# failed_tests NAME LOG: prints the tests that have failed, and a crash, each on a line.
#
# All tests of a process start at once, so only the backtrace can tell which of the unfinished ones has crashed.
failed_tests() {
  awk -v name="$1" '
    /^◇ Test [^ ]*\(.* started/ { unfinished[$3]++ }
    /^(✔|✘) Test [^ ]*\(.* (passed|failed) after/ { unfinished[$3]-- }
    /^✘ Test [^ ]*\(.* (failed after|recorded an issue)/ { if (!failed[$3]++) print $3 }
    /^(✔|✘) Test run / { has_ended = 1 }
    /^Thread [0-9]/ { is_crashed_thread = / crashed:/ }
    is_crashed_thread { frames = frames $0 }
    match($0, /signal code [0-9]+/) { signal = " of signal " substr($0, RSTART + 12, RLENGTH - 12) }
    END {
      if (has_ended) exit
      for (test in unfinished) {
        if (unfinished[test] <= 0) continue
        if (++count <= 3) some = some " " test
        if (index(frames, "." test) || index(frames, " " test)) culprit = test
      }
      if (culprit) print culprit " has crashed"
      else if (count) print "the " name " tests have died" signal " with " count " unfinished, such as" some
      else print "the " name " tests have ended early"
    }' "$2"
}

# swift_tests NAME MODULES [OPTION]...: runs the tests of the modules that match the regular expression MODULES. Prints
# their failures and their number.
#
# Without --skip-build, `swift test` would compile everything again. With --ignore-lock, several can run at once.
swift_tests() {
  local log=$logs/$1.log status=0 failure selection=(--skip "^(?!($2)\.)")
  echo "Running the $1 tests; their output goes to ${log#"$root/"}." >&2
  NO_COLOR=1 swift test --configuration release --scratch-path "${build%/*/*}" --skip-build --ignore-lock \
    --disable-xctest "${selection[@]}" "${@:3}" >"$log" 2>&1 || status=$?
  if [ $status -ne 0 ]; then
    # After a crash, there may be no recorded issue.
    grep --text --after-context=3 '^✘.*recorded an issue' "$log" || tail -n 40 "$log"
    while read -r failure; do note_failure "$failure"; done < <(failed_tests "$1" "$log")
  elif ! grep --text --quiet '^✔ Test [^ ]*(' "$log"; then
    echo "No test ran. The tests of other tiers need the name of their tier, as in: scripts/test commands ${*:3}" >&2
    note_failure "no test ran"
    return 1
  fi
  awk -v name="$1" '/^✔ Test [^ ]*\(/ { passed++ } /^✘ Test [^ ]*\(.* failed after/ { failed++ }
    /^➜ Test / { skipped++ }
    END { printf "%s: %d passed, %d failed, %d skipped\n", name, passed, failed, skipped }' "$log"
  return $status
}
