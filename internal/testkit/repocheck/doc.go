// Package repocheck has no code of its own. Its tests hold the repository as a whole
// to what its design promises: what a consumer of the library gets compiled in,
// and that what readers will copy works. The rules for imports and clocks are in .golangci.yml.
package repocheck
