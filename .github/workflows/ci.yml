# Calls the script that anybody can call, and keeps the seeds that failed.
name: ci
on:
  push:
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true
jobs:
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          # The test of upgrades builds the last release from the history.
          fetch-depth: 0
      - run: .ci/run
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failures
          path: |
            target/ci/failures/
            target/upgrade/clusters/*/*.log
            seeds/
            raft/services/seeds/
          if-no-files-found: ignore
  # A small sample of small bugs, as a job of its own, because it compiles the engine once more.
  mutants:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: .ci/run mutants
