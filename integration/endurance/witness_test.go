package endurance_test

import (
	"errors"
	"fmt"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/redquorum/go-redlock/redlock"
)

// The witness is a server that takes no part in the locking. It knows who is in each critical section, and until when their lock is
// valid. So it can tell two holders at once from a holder whose lock has ended, and who has not noticed yet.
type witness struct {
	conn redis.Conn
	name string // of this client: that of its process, a dot and a number
}

// enter takes the end of the caller's validity, by the clock that this machine's processes share, and its fencing number,
// which is 0 for a reader. A late caller may not enter: the resource refuses the write, as it should.
var enter = redis.NewScript(2, `
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
if tonumber(ARGV[2]) <= now then return 'late' end
local last = redis.call('HMGET', KEYS[1], 'who', 'number', 'until')
local verdict, reads = 'ok', ARGV[3] == '0'
if last[1] ~= ARGV[1] then
  if last[3] and tonumber(last[3]) > now then verdict = last[1] .. ' is inside' end
  if not reads and last[2] and tonumber(ARGV[3]) <= tonumber(last[2]) then verdict = last[1] .. ' had number ' .. last[2] end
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
redis.call('INCR', 'entered:' .. string.match(ARGV[1], '^[^.]*')) -- for each process
if verdict ~= 'ok' then redis.call('RPUSH', 'violations', KEYS[1] .. ': ' .. ARGV[1] .. ' enters with number ' .. ARGV[3] .. ', but ' .. verdict) end
return verdict`)

var leave = redis.NewScript(2, `
redis.call('ZREM', KEYS[2], ARGV[1])
if redis.call('HGET', KEYS[1], 'who') == ARGV[1] then redis.call('HDEL', KEYS[1], 'until') end`)

// visit does some work in the critical section of each name of the lock.
func (w witness) visit(lock *redlock.Lock, work time.Duration) error {
	now := time.Now() // before the validity, so that the end is not too late
	until := now.Add(lock.Validity()).UnixMicro()
	for i, name := range lock.Names() {
		me := fmt.Sprintf("%s#%d", w.name, lock.FencingToken())
		verdict, err := redis.String(enter.Do(w.conn, "section:"+name, "readers:"+name, me, until, lock.FencingToken()))
		if err != nil {
			return err
		}
		if verdict != "ok" {
			return errors.New(verdict)
		}
		if i == 0 {
			time.Sleep(work)
		}
		defer func() { _, _ = leave.Do(w.conn, "section:"+name, "readers:"+name, me) }() // the end of the validity does it, too
	}
	return nil
}
