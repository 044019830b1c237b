package main

import (
	"errors"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/internal/testkit/servers"
)

// replyPatience is how long a server may take to answer.
const replyPatience = 10 * time.Second

// A cluster is a number of redis-server processes that this program started. They keep nothing on disk: what is
// compared here are clients.
type cluster struct {
	servers []*servers.Server
	addrs   []string
	lab     servers.Lab
}

func startCluster(n int) (*cluster, error) {
	c := &cluster{}
	for range n {
		s, err := c.lab.Server("loglevel warning")
		if err != nil {
			return nil, errors.Join(err, c.close())
		}
		c.servers = append(c.servers, s)
	}
	c.addrs = servers.Addrs(c.servers)
	return c, nil
}

// readInfo returns a section of INFO, over a connection of its own. Connecting can take seconds while
// hundreds of clients fill the server's backlog.
func readInfo(addr, section string) (string, error) {
	conn, err := redis.Dial("tcp", addr, redis.DialConnectTimeout(replyPatience), redis.DialReadTimeout(replyPatience),
		redis.DialWriteTimeout(replyPatience))
	if err != nil {
		return "", err
	}
	text, err := redis.String(conn.Do("INFO", section))
	return text, errors.Join(err, conn.Close())
}

// hang stops the last n servers: their kernel goes on accepting connections, and nothing ever answers.
func (c *cluster) hang(n int) error {
	for _, s := range c.servers[len(c.servers)-n:] {
		if err := s.Freeze(); err != nil {
			return err
		}
	}
	return nil
}

// wake undoes hang, and waits until every server answers.
func (c *cluster) wake() error {
	for _, s := range c.servers {
		if err := s.Thaw(); err != nil {
			return err
		}
		if _, err := s.Do("PING"); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) close() error { return c.lab.Close() }
