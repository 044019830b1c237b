package pool

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"
)

// wire is the net.Conn below a redigo connection that this package dialled.
//
// It has two purposes. Any goroutine can cut the connection, so its reader needs no deadline
// while nothing is in flight, and notices at once when the server closes it. And replies are
// checked before redigo allocates the lengths in their headers.
type wire struct {
	net.Conn
	framing framing
	read    int           // bytes so far; used by the reader only
	timed   bool          // a read deadline is set; used by the reader only
	out     *bufio.Writer // after gather; used by the writer only
	ahead   readAhead     // used by the reader only
	taken   int           // how many of framing.replies were received; used by the reader only

	beforeRead func() // may be nil; used by the reader only
}

func (w *wire) Write(p []byte) (int, error) {
	if w.out != nil {
		return w.out.Write(p)
	}
	return w.Conn.Write(p)
}

// gather makes all writes wait for flush. redigo's own buffer holds some twenty commands, and each time it is full
// costs a system call here and one on the node. Without a wire, gather and flush do nothing.
func (w *wire) gather() {
	if w != nil {
		w.out = bufio.NewWriterSize(w.Conn, 32<<10)
	}
}

// received returns how many bytes the server has sent, or 0 without a wire.
func (w *wire) received() int {
	if w == nil {
		return 0
	}
	return w.read
}

func (w *wire) flush() error {
	if w == nil {
		return nil
	}
	return w.out.Flush()
}

func (w *wire) Read(p []byte) (int, error) {
	if len(w.ahead.data) > 0 {
		n := copy(p, w.ahead.data)
		w.ahead.data = w.ahead.data[n:]
		return n, nil
	}
	if w.ahead.err != nil {
		return 0, w.ahead.err
	}
	if w.beforeRead != nil {
		w.beforeRead()
	}
	return w.readChecked(p)
}

func (w *wire) readChecked(p []byte) (int, error) {
	n, err := w.Conn.Read(p)
	w.read += n
	if n > 0 {
		if bad := w.framing.check(p[:n]); bad != nil {
			return 0, bad
		}
	}
	return n, err
}

// SetReadDeadline does nothing if there is no deadline to clear. redigo clears it before each reply, which is
// expensive. The connection may support none, as those of SSH tunnels.
func (w *wire) SetReadDeadline(t time.Time) error {
	if t.IsZero() && !w.timed {
		return nil
	}
	w.timed = !t.IsZero()
	_ = w.Conn.SetReadDeadline(t)
	return nil
}

// abort closes the connection at once, and discards data that was not sent: old commands should not arrive later.
func (w *wire) abort() {
	conn := w.Conn
	if layered, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = layered.NetConn()
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // closing is what matters
	}
	_ = conn.Close()
}

// Limits on one reply with everything inside it: four thousand arrays of four thousand arrays would be a gigabyte.
// The scripts return small integers and short arrays; INFO and an inspected key have a few kilobytes.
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

// admitSlotMaps chooses the limits of a connection that is not in use yet.
func (w *wire) admitSlotMaps(admit bool) {
	if w != nil {
		w.framing.cluster = admit
	}
}

var errOversized = errors.New("reply larger than any that is expected here")

// framing follows a RESP stream, and fails on replies that are too large. redigo
// trusts lengths: it allocates a billion elements if a header says so, and recurses into
// nested arrays until the stack overflows, from which no program recovers.
type framing struct {
	line  []byte            // the header line so far
	skip  int               // bytes of a bulk string still to come, CRLF included
	open  [maxDepth + 1]int // elements still to come, per nesting level
	depth int

	cluster bool // the higher limits apply

	elements, bytes int // of the current reply, by the headers so far
	replies         int // that are complete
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
