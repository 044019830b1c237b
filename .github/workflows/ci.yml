# The job "everything" is .ci/run. The others add other servers, other versions of Go, and known vulnerabilities.
name: CI
on:
  push: {branches: [main]}
  pull_request:
  schedule: [{cron: "17 4 * * 1"}] # new vulnerabilities need no push
permissions: {contents: read}
jobs:
  everything:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # the compatibility checks build released commits
      - uses: actions/setup-go@v6
        with: {go-version: "1.26"}
      - run: sudo -E env "PATH=$PATH" .ci/run
  servers:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix:
        include:
          - {image: "redis:7.2-alpine", source: redis/redis}
          - {image: "redis:8.4-alpine", source: redis/redis}
          - {image: "valkey/valkey:8-alpine", source: valkey-io/valkey}
          - {image: "valkey/valkey:9-alpine", source: valkey-io/valkey}
    env:
      REDLOCK_TEST_BACKEND: container
      REDLOCK_TEST_IMAGE: ${{ matrix.image }}
      REDLOCK_TEST_STRICT: "true" # a test fails if what it needs is missing
    steps:
      - uses: actions/checkout@v6
        with: {fetch-depth: 0} # the compatibility checks build released commits
      - uses: actions/setup-go@v6
        with: {go-version: "1.26"}
      - name: Install what the build and the tests need; the runner already has Chrome
        run: sudo apt-get update -qq && sudo apt-get install -y -qq --no-install-recommends libssl-dev haproxy nutcracker
      - name: Put the image's version of redis-server and redis-cli on PATH
        run: |
          .ci/build-server "$REDLOCK_TEST_IMAGE" "https://github.com/${{ matrix.source }}" "$RUNNER_TEMP/server"
          echo "$RUNNER_TEMP/server/bin" >>"$GITHUB_PATH"
      - name: Test
        run: |
          test "$(command -v redis-server)" = "$RUNNER_TEMP/server/bin/redis-server"
          make test-integration
  library:
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      matrix: {go: ["1.25", stable]} # the oldest that the library supports, and the newest
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: "${{ matrix.go }}"}
      - run: make test MODULES=.
  vulnerabilities:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version: stable, check-latest: true} # govulncheck also reports the faults of an older Go
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...
