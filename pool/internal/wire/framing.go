package wire

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
)

// Limits on one reply with everything inside it: four thousand arrays of four thousand arrays would be
// a gigabyte. The scripts return small integers and short arrays; INFO and an inspected key have a few
// kilobytes.
const (
	maxBulk  = 1 << 20 // bytes in bulk strings
	maxArray = 1 << 12 // elements of arrays
	maxLine  = 1 << 12 // bytes of a header or a simple reply
	maxDepth = 4
)

// Limits on a connection to a cluster. Each of its 16384 slots can be a range of its own in CLUSTER
// SLOTS, with a master and five replicas.
const (
	maxClusterBulk  = 1 << 25
	maxClusterArray = 1 << 20
)

var errOversized = errors.New("reply larger than any that is expected here")

// framing follows a RESP stream, and fails on replies that are too large. redigo
// trusts lengths: it allocates a billion elements if a header says so, and recurses into
// nested arrays until the stack overflows, from which no program recovers.
type framing struct {
	line  []byte            // line is the header line so far.
	skip  int               // skip counts the bytes of a bulk string still to come, CRLF included.
	open  [maxDepth + 1]int // open counts the elements still to come, for each nesting level.
	depth int

	cluster bool // The higher limits apply.

	elements, bytes int // These are the totals of the current reply, by its headers so far.
	replies         int // replies counts the replies that are complete.
}

func (f *framing) betweenReplies() bool { return len(f.line) == 0 && f.skip == 0 && f.depth == 0 }

func (f *framing) check(p []byte) error {
	for len(p) > 0 {
		if f.skip > 0 {
			n := min(f.skip, len(p))
			f.skip -= n
			p = p[n:]
			if f.skip == 0 {
				f.element()
			}
			continue
		}

		end := bytes.IndexByte(p, '\n')
		if end < 0 {
			end = len(p) - 1
		}
		if len(f.line)+end+1 > maxLine {
			return errOversized
		}
		f.line = append(f.line, p[:end+1]...)
		last := p[end]
		p = p[end+1:]
		if last != '\n' {
			return nil
		}

		if err := f.header(f.line); err != nil {
			return err
		}
		f.line = f.line[:0]
	}
	return nil
}

func (f *framing) header(line []byte) error {
	if line[0] != '$' && line[0] != '*' {
		f.element() // a simple element, or garbage that redigo refuses
		return nil
	}

	line = bytes.TrimRight(line, "\r\n")
	mostBytes, mostElements := maxBulk, maxArray
	if f.cluster {
		mostBytes, mostElements = maxClusterBulk, maxClusterArray
	}

	n, err := strconv.Atoi(string(line[1:]))
	switch {
	case err != nil:
		return fmt.Errorf("malformed length in a reply: %.20q", line)
	case n < -1:
		return fmt.Errorf("negative length in a reply: %.20q", line)
	case n == -1:
		f.element()
	case line[0] == '$' && n > mostBytes-f.bytes, line[0] == '*' && n > mostElements-f.elements:
		return errOversized
	case line[0] == '$':
		f.bytes += n
		f.skip = n + len("\r\n")
	case n == 0:
		f.element()
	case f.depth == maxDepth:
		return errOversized
	default:
		f.elements += n
		f.depth++
		f.open[f.depth] = n
	}
	return nil
}

// element counts one element as complete, and with it every array it ends.
func (f *framing) element() {
	for f.depth > 0 {
		f.open[f.depth]--
		if f.open[f.depth] > 0 {
			return
		}
		f.depth--
	}

	f.elements, f.bytes = 0, 0
	f.replies++
}
