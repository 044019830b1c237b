// Package compat tests that earlier versions of the library and the current code can run side by
// side on the same nodes, as they do during a rolling upgrade or a rollback. The earlier versions
// are built from the git history.
package compat
