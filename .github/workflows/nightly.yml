# The same scenarios under many more seeds than a push can wait for. What fails is kept as an artifact: a record
# that `cargo run --release -- replay FILE` runs again.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
env:
  CARGO_TERM_COLOR: never
  SQUALL_EFFORT: nightly
  SQUALL_SEEDS: "500"
jobs:
  # The slow steps of the script, which rarely fail.
  check:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
        with:
          # The check of the public interface takes the last release from the history.
          fetch-depth: 0
      - run: env -u SQUALL_SEEDS -u SQUALL_EFFORT .ci/run nightly
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: nightly-check-failures
          path: target/ci/failures/
          if-no-files-found: ignore
  tests:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v4
      - run: cargo test --release --config profile.release.package.squall-sim.opt-level=3
      - run: cargo test --release -p squall-peers
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: nightly-test-failures
          path: |
            seeds/
            raft/services/seeds/
          if-no-files-found: ignore
  fuzz:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    env:
      # Lets the pinned stable compiler build with a sanitizer.
      RUSTC_BOOTSTRAP: "1"
    steps:
      - uses: actions/checkout@v4
      - run: cargo install cargo-fuzz --locked
      - run: cargo fuzz run connection -- -max_len=4096 -max_total_time=60
        working-directory: raft
      - run: cargo fuzz run core -- -max_len=4096 -max_total_time=60
        working-directory: raft
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: nightly-fuzz-artifacts
          path: raft/fuzz/artifacts/
          if-no-files-found: ignore
  # Small bugs all over the engine: which ones do the storm and the tests notice?
  mutants:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    strategy:
      fail-fast: false
      matrix:
        # Each job draws a sample of its own.
        sample: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v4
      - run: ci/mutants 40 --tests
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: nightly-mutants-${{ matrix.sample }}
          path: target/mutants/
          if-no-files-found: ignore
  campaign:
    runs-on: ubuntu-latest
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v4
      - run: cargo run --release -- run --seeds 2000 --json --out nightly-failures --report nightly-failures
      - run: cargo run --release -- run --arena madsim --seeds 500 --json --out nightly-failures --report nightly-failures
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: nightly-failures
          path: nightly-failures/
          if-no-files-found: ignore
  # A hunt in each test target that draws seeds. The job `tests` searches with those of the property tests and crash images.
  hunt:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        include:
          - { name: scenarios, squall: "cargo run --release --" }
          - { name: objects, squall: "cargo test --test objects_storm -- squall" }
          - { name: commit-log, squall: "cargo test --test commit_log_storm -- squall" }
          - { name: bank, squall: "cargo test --manifest-path sim/examples/bank/Cargo.toml --test storm -- squall" }
          - { name: gossip, squall: "cargo test --manifest-path sim/examples/gossip/Cargo.toml --test storm -- squall" }
          - { name: primary-backup, squall: "cargo test --manifest-path sim/examples/primary-backup/Cargo.toml --test storm -- squall" }
          - { name: shop, squall: "cargo test --manifest-path sim/examples/shop/Cargo.toml --test storm -- squall" }
    steps:
      - uses: actions/checkout@v4
      - run: ${{ matrix.squall }} hunt --time-limit 60m --out "$PWD/found" --report "$PWD/found"
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: nightly-hunt-${{ matrix.name }}
          path: found/
          if-no-files-found: ignore
  # Other people's engines. Only a cause without an open record fails the job.
  engines:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        engine: [raft-rs, openraft, newest]
    steps:
      - uses: actions/checkout@v4
      - run: ci/engines/run ${{ matrix.engine }} test
      - run: ci/engines/run ${{ matrix.engine }} hunt --time-limit 60m --out "$PWD/found" --report "$PWD/found"
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: nightly-${{ matrix.engine }}
          path: found/
          if-no-files-found: ignore
