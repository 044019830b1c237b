// Package nameserver replaces the name server of a test's process with one in memory.
package nameserver

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
)

// Host is a name that resolves to 127.0.0.1.
const Host = "redis.test"

// Stuck makes [net.DefaultResolver] work for new queries, while a lookup of [Host] hangs there until
// the test ends, as it does after a short outage. The test must not run beside others.
func Stuck(t *testing.T) {
	t.Helper()
	type lostKey struct{}
	var lookups, asked sync.WaitGroup
	original := net.DefaultResolver
	stuck := &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		if seen, lost := ctx.Value(lostKey{}).(*atomic.Bool); lost {
			if !seen.Swap(true) {
				asked.Done()
			}
			<-t.Context().Done()
			return nil, net.ErrClosed
		}
		client, server := net.Pipe()
		go answer(server, func() {})
		return client, nil
	}}
	lost := func() context.Context { return context.WithValue(t.Context(), lostKey{}, new(atomic.Bool)) }
	asked.Add(2) // A resolver merges the lookups of dials apart from the others.
	lookups.Go(func() { _, _ = stuck.LookupNetIP(lost(), "ip", Host) })
	lookups.Go(func() { _, _ = (&net.Dialer{Resolver: stuck}).DialContext(lost(), "tcp", Host+":0") })
	asked.Wait()
	net.DefaultResolver = stuck
	t.Cleanup(func() {
		lookups.Wait()
		net.DefaultResolver = original
	})
}

// IPv4Only makes [net.DefaultResolver] answer queries for IPv4 addresses, and fails the test at any other
// query. The test must not run beside others.
func IPv4Only(t *testing.T) {
	t.Helper()
	original := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = original })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go answer(server, func() { t.Error("a query asks for more than IPv4 addresses") })
		return client, nil
	}}
}

// answer replies to one query in the format of DNS over TCP (RFC 1035, section 4). It first calls
// otherType unless the query is for IPv4 addresses.
func answer(conn net.Conn, otherType func()) {
	defer func() { _ = conn.Close() }()
	var length uint16
	if binary.Read(conn, binary.BigEndian, &length) != nil {
		return
	}
	query := make([]byte, length)
	if _, err := io.ReadFull(conn, query); err != nil {
		return
	}
	const header, typeA = 12, 1
	nameEnd := header + slices.Index(query[header:], 0) + 1
	reply := query[:nameEnd+4]                                  // The question ends with its type and class.
	copy(reply[2:], "\x85\x80\x00\x01\x00\x00\x00\x00\x00\x00") // success, with one question and no record
	if binary.BigEndian.Uint16(query[nameEnd:]) == typeA {
		reply[7] = 1 // the number of answers
		reply = append(reply, "\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x00\x00\x04\x7f\x00\x00\x01"...)
	} else {
		otherType()
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(reply))), reply...)) //nolint:gosec // A reply is short.
}

// Listen returns an address with [Host], and a context that ends when a client has connected to it.
func Listen(t *testing.T) (addr string, reached context.Context) {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	reached, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		if conn, err := l.Accept(); err == nil {
			cancel()
			_ = conn.Close()
		}
	}()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return net.JoinHostPort(Host, port), reached
}
