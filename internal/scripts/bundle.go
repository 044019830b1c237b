package scripts

import "slices"

// A bundle is one command that carries out several acquisitions, or several releases; see lua/bundle.lua. The server
// starts its interpreter once for all of them, and the guard looks once for a pause. That is still atomic with each grant.

// MaxBundled is how many calls a bundle takes. With maxBundledKeys for each call, that bounds the reply, and
// the time for which the server does nothing else.
const (
	MaxBundled     = 64
	maxBundledKeys = 6
)

// Bundle is the second argument of a bundle. It is BUNDLE in the Lua.
const Bundle = "bundle"

// Bundles reports whether two calls can be in one bundle. They then differ only in their tokens and the keys of their locks.
func (c *Call) Bundles(other *Call) bool {
	own := c.Unprotected().keys
	isAcquisition := c.Effect == Grants && c.Unprotected().Script == acquire
	if own > maxBundledKeys || (!isAcquisition && c.Script != release) {
		return false
	}

	alike := c.Script == other.Script && c.Effect == other.Effect && c.keys == other.keys
	return alike && slices.Equal(c.Args[1+own:1+c.keys], other.Args[1+own:1+c.keys]) && slices.Equal(c.Args[2+c.keys:], other.Args[2+c.keys:])
}

// AppendBundle is [Call.AppendArgs] for the calls of a bundle. What the guard has added to the first since then counts for all.
func AppendBundle(args []any, calls []*Call) []any {
	first := calls[0]
	own := first.Unprotected().keys

	args = append(args, first.keys+own*(len(calls)-1))
	for _, c := range calls {
		args = append(args, c.Args[1:1+own]...)
	}
	args = append(append(args, first.Args[1+own:1+first.keys]...), len(calls), Bundle)
	for _, c := range calls {
		args = append(args, c.Args[1+c.keys])
	}
	return append(args, first.Args[2+first.keys:]...)
}
