name: tests

on: [push, pull_request]

permissions:
  contents: read

concurrency:
  group: tests-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.3-bookworm
      # Tests create namespaces and mounts, and leave orphans that an init process must collect.
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # The files belong to the runner's user, and the steps run as root.
      - run: git config --system safe.directory '*'
      # Debian does not have it, and the lint needs it.
      - run: |
          scripts/setup curl ca-certificates
          releases=https://github.com/rhysd/actionlint/releases/download
          curl --fail --location "$releases/v1.7.12/actionlint_1.7.12_linux_amd64.tar.gz" |
            tar --extract --gzip --directory /usr/local/bin actionlint
      - run: .ci/run

  arm:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 60
    container:
      image: swift:6.3-bookworm
      options: --privileged --init --shm-size 2g
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: git config --system safe.directory '*'
      - run: scripts/test
      - run: scripts/test commands
