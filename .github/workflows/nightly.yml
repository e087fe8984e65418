name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  nightly:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command:
          - scripts/test
          - scripts/test simulator
          - scripts/test python
          - scripts/test commands
          - BYZSGD_STOPS=50 scripts/test commands --filter eachStopLeavesAModel
          - BYZSGD_ENDINGS=50 scripts/test commands --filter eachEndingIs
          - BYZSGD_CHAOS_RUNS=20 scripts/test commands --filter theChaosExample
          - scripts/test guides
          - scripts/test integrations
          - scripts/test integrations --bounds
          - scripts/test hosts
          - scripts/test hosts loops outages bare
          - scripts/test package
          - scripts/test package full
          - scripts/test package source
          - scripts/test stress
          - scripts/test kubernetes
          - scripts/test viewers
          - scripts/setup && swift test
          - scripts/setup && BYZSGD_TESTS=all swift test --filter SimulatorTierTests
          - scripts/setup && swift build -c release --package-path topologies/examples/houses
          - scripts/setup && scripts/fuzz
          - scripts/sanitize
          - scripts/coverage
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: swift:6.3-bookworm
      # As in tests.yml.
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --system safe.directory '*'
      - run: echo "BYZSGD_SEED=$(date +%s)" | tee --append "$GITHUB_ENV"
      - run: ${{ matrix.command }}

  speed:
    name: scripts/compare-commit
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: swift:6.3-bookworm
      options: --init --shm-size 2g
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # With the releases.
          fetch-depth: 0
      - run: git config --system safe.directory '*'
      - run: scripts/setup python3
      - run: scripts/compare-commit --all | tee --append "$GITHUB_STEP_SUMMARY"
        # With pipefail.
        shell: bash
