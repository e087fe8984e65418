# shellcheck shell=bash
# What the tiers with tests in Swift share. Sourced, not run. It changes to the top of the project.

# shellcheck source=scripts/shell/program.sh
source "$(dirname "${BASH_SOURCE[0]}")/program.sh"
# shellcheck source=scripts/shell/jobs.sh
source "$(dirname "${BASH_SOURCE[0]}")/jobs.sh"
cd "$root" || exit

require_tests() {
  build_project --build-tests
  require_files "$build/byzsgdPackageTests.xctest"
  echo "After $SECONDS s: the tests begin." >&2
}

# swift_tests NAME SELECTION [OPTION]...: runs the tests that match the regular expression SELECTION, unless the options
# choose others. Prints their failures and their number. `swift test` would build again, with other options.
swift_tests() {
  local log=$logs/$1.log status=0 selection=(--filter "$2")
  [[ " ${*:3} " != *" --filter"* ]] || selection=()
  echo "Running the $1 tests; their output goes to ${log#"$root/"}." >&2
  NO_COLOR=1 "$build/byzsgdPackageTests.xctest" --testing-library swift-testing "${selection[@]}" "${@:3}" \
    >"$log" 2>&1 || status=$?
  if [ $status -ne 0 ]; then
    # After a crash, there may be no recorded issue.
    grep --text --after-context=3 '^✘.*recorded an issue' "$log" || tail -n 40 "$log"
  elif ! grep --text --quiet '^✔ Test [^ ]*(' "$log"; then
    echo "No test ran. The tests of other tiers need the name of their tier, as in: scripts/test commands ${*:3}" >&2
    return 1
  fi
  # The total of Swift Testing includes the tests of other tiers.
  awk -v name="$1" '/^✔ Test [^ ]*\(/ { passed++ } /^✘ Test [^ ]*\(.* failed after/ { failed++ }
    /^➜ Test / { skipped++ }
    END { printf "%s: %d passed, %d failed, %d skipped\n", name, passed, failed, skipped }' "$log"
  return $status
}

# suites_of TIER [OPTION]...: runs the suites that have the trait `.tier(.TIER)`, and not the quick tests beside them.
# Swift Testing cannot choose by a trait, so their names come from the source.
suites_of() {
  local line names=()
  while read -r line; do
    if ! [[ $line =~ ^Tests/([A-Za-z]+)/.*@Suite.*\ (struct|class)\ ([A-Za-z]+) ]]; then
      echo "No tier would run this test. Put .tier on the line that declares its suite: $line" >&2
      return 1
    fi
    # With its module, since other modules have suites of the same names.
    names+=("${BASH_REMATCH[1]}\.${BASH_REMATCH[3]}")
  done < <(grep --recursive --include='*.swift' --fixed-strings ".tier(.$1)" Tests)
  BYZSGD_TIER=$1 swift_tests "$1" "^($(IFS='|' && echo "${names[*]}"))/" "${@:2}"
}

# random_scenarios COUNT: new ones in each run. One that fails is printed with the command that replays it.
random_scenarios() {
  for kind in "" --synchronous --signed --agreeing; do
    "$build/byzsgd" simulate --quiet --swarm "$1" --steps 40 ${kind:+"$kind"}
  done
}
