// Package witness finds overlapping holders among processes. A server that takes no part in the locking
// knows who is in each critical section, and until when their lock is valid. So it can tell two holders
// at once from a holder whose lock has ended, and who has not noticed yet.
//
// It must run on the machine of the processes, because they compare times. Tests read these keys:
//
//	violations       a list that describes each overlap, and each fencing number that did not grow
//	entered          how often anybody has entered
//	entered:PROCESS  the same for one process
//	together         how often a reader has entered beside another
//	section:NAME     a hash: "who" was the last writer, and it has "until" while that one is inside
package witness

import (
	"errors"
	"fmt"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/redlock"
)

// A Client reports to the witness.
type Client struct {
	Conn redis.Conn
	Name string // that of its process, a dot, and anything that makes it unique
}

// enter takes the caller, the end of its validity, its fencing number or 0, and whether it reads.
// A late caller may not enter: the resource refuses the write, as it should.
var enter = redis.NewScript(2, `
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
if tonumber(ARGV[2]) <= now then return 'late' end
local last = redis.call('HMGET', KEYS[1], 'who', 'number', 'until')
local verdict, fenced, reads = 'ok', ARGV[3] ~= '0', ARGV[4] == '1'
if last[1] ~= ARGV[1] then
  if last[3] and tonumber(last[3]) > now then verdict = last[1] .. ' is inside' end
  if fenced and last[2] and tonumber(ARGV[3]) <= tonumber(last[2]) then verdict = last[1] .. ' had number ' .. last[2] end
end
redis.call('ZREMRANGEBYSCORE', KEYS[2], 0, now)
local reader = redis.call('ZRANGE', KEYS[2], 0, 0)[1]
if reads then
  redis.call('ZADD', KEYS[2], ARGV[2], ARGV[1])
  if reader then redis.call('INCR', 'together') end
else
  redis.call('HSET', KEYS[1], 'who', ARGV[1], 'number', ARGV[3], 'until', ARGV[2])
  if reader then verdict = reader .. ' reads' end
end
redis.call('INCR', 'entered')
redis.call('INCR', 'entered:' .. string.match(ARGV[1], '^[^.]*'))
if verdict ~= 'ok' then redis.call('RPUSH', 'violations', KEYS[1] .. ': ' .. ARGV[1] .. ' enters with number ' .. ARGV[3] .. ', but ' .. verdict) end
return verdict`)

var leave = redis.NewScript(2, `
redis.call('ZREM', KEYS[2], ARGV[1])
if redis.call('HGET', KEYS[1], 'who') == ARGV[1] then redis.call('HDEL', KEYS[1], 'until') end`)

// Enter enters the critical section of each name of the lock, until Leave or the end of its present
// validity. A client that is inside may call it again, after a renewal for example.
func (c Client) Enter(lock *redlock.Lock) error {
	now := time.Now() // before the validity, so that the end is not too late
	until := now.Add(lock.Validity()).UnixMicro()
	for _, name := range lock.Names() {
		verdict, err := redis.String(enter.Do(c.Conn, "section:"+name, "readers:"+name, c.as(lock), until, lock.FencingToken(), lock.Shared()))
		if err != nil {
			return err
		}
		if verdict != "ok" {
			return errors.New(verdict)
		}
	}
	return nil
}

// Leave undoes Enter. If that fails, the end of the validity does it.
func (c Client) Leave(lock *redlock.Lock) {
	for _, name := range lock.Names() {
		_, _ = leave.Do(c.Conn, "section:"+name, "readers:"+name, c.as(lock))
	}
}

// Visit stays in the critical sections of the lock for a while.
func (c Client) Visit(lock *redlock.Lock, work time.Duration) error {
	defer c.Leave(lock)
	if err := c.Enter(lock); err != nil {
		return err
	}
	time.Sleep(work)
	return nil
}

func (c Client) as(lock *redlock.Lock) string {
	return fmt.Sprintf("%s#%d", c.Name, lock.FencingToken())
}
