# What .ci/run does not cover: other servers, other versions of Go, and known vulnerabilities.
name: CI
on:
  push: {branches: [main]}
  pull_request:
  schedule: [{cron: "17 4 * * 1"}] # new vulnerabilities need no push
permissions: {contents: read}
jobs:
  everything:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the compatibility checks build released commits
      - uses: actions/setup-go@v5
        with: {go-version: "1.26"}
      - run: sudo -E env "PATH=$PATH" .ci/run
  servers:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        image: ["redis:7.2-alpine", "redis:8.4-alpine", "valkey/valkey:8-alpine", "valkey/valkey:9-alpine"]
    env: {REDLOCK_TEST_BACKEND: container, REDLOCK_TEST_IMAGE: "${{ matrix.image }}"}
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the compatibility checks build released commits
      - uses: actions/setup-go@v5
        with: {go-version: "1.26"}
      - run: make test-integration
  library:
    runs-on: ubuntu-latest
    strategy: {matrix: {go: ["1.25", "1.26"]}}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: {go-version: "${{ matrix.go }}"}
      - run: make test-unit MODULES=.
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...
