// Package canned is a server whose replies a test writes itself, such as a Sentinel that lies or hangs.
package canned

import (
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/inmemory/memconn"
)

// Dial returns a connection in memory. Its server sends what reply returns for each command, which may be
// nothing, several replies or nonsense, and ends when the connection is closed.
func Dial(reply func(command []string) string) net.Conn {
	server, client := memconn.Pipe(memconn.Addr("canned"), memconn.Addr("client"))
	go func() {
		for conn := redis.NewConn(server, 0, 0); ; {
			command, err := redis.Strings(conn.Receive())
			if err != nil {
				return
			}
			if text := reply(command); text != "" {
				_, _ = io.WriteString(server, text) // If the client is gone, the next Receive fails.
			}
		}
	}()
	return client
}

// Text encodes a bulk string.
func Text(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

// Array encodes an array of replies that are encoded already.
func Array(replies ...string) string {
	return fmt.Sprintf("*%d\r\n%s", len(replies), strings.Join(replies, ""))
}

// Words encodes an array of the words of a text.
func Words(text string) string {
	words := strings.Fields(text)
	for i, word := range words {
		words[i] = Text(word)
	}
	return Array(words...)
}
