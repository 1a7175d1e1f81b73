# A hunt on several machines of GitHub Actions. Copy this file to `.github/workflows/hunt.yml`.
#
# The number of shards is the length of the list `shard`. Nothing else depends on it.
name: hunt
on:
  schedule:
    - cron: "41 3 * * 6"
  workflow_dispatch:
permissions:
  contents: read
env:
  CARGO_TERM_COLOR: never
jobs:
  shard:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    steps:
      - uses: actions/checkout@v4
      - run: >-
          cargo run --release -- hunt
          --seed ${{ github.run_id }}
          --shard ${{ matrix.shard }}/${{ strategy.job-total }}
          --time-limit 60m
          --state hunt/${{ matrix.shard }}.ron
          --out hunt/failures --report hunt/failures
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: hunt-${{ matrix.shard }}
          path: hunt/
          overwrite: true
  merge:
    needs: shard
    if: always()
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: hunt-*
          path: hunt
          merge-multiple: true
      - run: cargo run --release -- hunt --merge hunt/*.ron --json
