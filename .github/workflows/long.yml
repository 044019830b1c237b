# What takes too long for every change. CONTRIBUTING.md says what each target shows.
name: Long checks
on:
  schedule: [{cron: "43 2 * * *"}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        target:
          - test test-simulation TEST_REDLOCK_SEED=
          - test-newest GOTOOLCHAIN=auto # a dependency may need a newer Go
          - explore
          - soak
          - fuzz FUZZTIME=1000000x
          - mutants
          - fault-matrix
          - accidents
          - hour
          - bench-go BENCHFLAGS=-benchtime=1x
          - bench BENCHFLAGS='-quick -rows .'
    env:
      TEST_REDLOCK_STRICT: "true" # a test fails if what it needs is missing
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "1.27"}
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends redis-server etcd-server
      - run: make ${{ matrix.target }}
