# shellcheck shell=bash
# Finds the program that the tests run. Sourced, not run.
#
# By default it is that of .build/release, which is brought up to date first. BYZSGD_BUILD names the directory of
# another release build, and BYZSGD_EXECUTABLE another program. These are used as they are.

# shellcheck source=scripts/shell/failures.sh
source "$(dirname "${BASH_SOURCE[0]}")/failures.sh"
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$(realpath --canonicalize-missing "${BYZSGD_BUILD:-$root/.build/release}")
program=$(realpath --canonicalize-missing "${BYZSGD_EXECUTABLE:-$build/byzsgd}")
# The examples of a FederatedApp, which are built with it.
# shellcheck disable=SC2034
houses=$(dirname "$program")/houses-example
# shellcheck disable=SC2034
pumps=$(dirname "$program")/pumps-example

# build_project [OPTION OF swift build]...: call it after all that may need root, since a build takes minutes.
# shellcheck disable=SC2120  # swift.sh passes options.
build_project() {
  if [ -n "${BYZSGD_BUILD:-}" ]; then
    echo "Nothing is built, since BYZSGD_BUILD names $build." >&2
    return
  fi
  # The build would do this, too, but a missing package should not be called a failed build.
  "$root/scripts/setup"
  "$root/scripts/build" "$@"
  # The first build has only now made the link .build/release.
  build=$(realpath "$build")
  export BYZSGD_BUILD=$build
}

# require_built FILE...: builds them, unless a variable names them.
require_built() {
  [ -n "${BYZSGD_EXECUTABLE:-}" ] || build_project
  require_files "$@"
}

require_files() {
  local file
  for file in "$@"; do
    [ ! -e "$file" ] || continue
    echo "$file is missing: build it, or unset BYZSGD_BUILD and BYZSGD_EXECUTABLE." >&2
    note_failure "$file is missing"
    exit 1
  done
}

require_program() { require_built "$program"; }

# For tests that install the package with pip, which then takes these files instead of building them.
require_build() {
  require_built "$build/byzsgd" "$build/libbyzsgd-rules.so"
  export BYZSGD_BUILD=$build
}
