// Package borrowed makes strings whose bytes are reused, as some HTTP servers do with those of a request.
package borrowed

import "unsafe"

// Strings lends strings until [Strings.Reuse]. The zero value is ready for use.
type Strings struct{ lent [][]byte }

// Of returns a string that equals text for now.
func (s *Strings) Of(text string) string {
	bytes := []byte(text)
	s.lent = append(s.lent, bytes)
	return unsafe.String(unsafe.SliceData(bytes), len(bytes))
}

// Reuse overwrites all strings that were lent.
func (s *Strings) Reuse() {
	for _, bytes := range s.lent {
		for i := range bytes {
			bytes[i] = '#'
		}
	}
}
