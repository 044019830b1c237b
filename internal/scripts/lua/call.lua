-- call: how a lock goes to the next waiter. The release, unshare and queue scripts include it.
--
-- Waiters queue in the sorted set redlock:queue:<key>, by when they came. A waiter is the name of its process, a number,
-- and how many milliseconds it needs to come, with spaces between. A call is the number, on the channel
-- redlock:call:<process>. If nobody receives it the process has ended, and the next waiter is called. A process whose name
-- begins with - cannot be called. It looks by itself, usually within its time. redlock:called:<key> names the
-- process that is on the way. Empty: the votes may be split, and the rivals retry by themselves.
--
-- pcall: a user without permission for the queues or the channels still releases.

-- claimant returns the name under which a waiter is on the way. The number of a reader ends in r. A process can have
-- many readers in one queue, so each has a name of its own.
local function claimant(waiter)
  return string.match(waiter, '^%S+ %d+r') or string.match(waiter, '^%S+')
end

-- call_next calls the first waiter for a key. It returns how many milliseconds that one has to come: timeout, or more
-- if it needs more. 0: nobody comes.
local function call_next(queue, called, timeout)
  local coming = 0
  for _ = 1, 1000 do
    local waiter, since = unpack(redis.pcall('ZPOPMIN', queue))
    if not waiter then return coming end
    local process, number, needs = string.match(waiter, '^(%S*) (%S*) (%d+)$')
    local mute = process and string.sub(process, 1, 1) == '-' -- it cannot be called
    local receivers = 0
    local time = math.max(tonumber(timeout), tonumber(needs) or 0)
    if not mute then
      receivers = redis.pcall('PUBLISH', 'redlock:call:' .. (process or ''), number or '')
    end
    if type(receivers) == 'table' then -- it keeps its place: somebody else may call, if we are not allowed to
      redis.pcall('ZADD', queue, since, waiter)
      redis.pcall('PEXPIRE', queue, 300000) -- the queue may have been empty
      return coming
    end
    -- PUBLISH also counts subscribers to patterns, so NUMSUB decides who is alive. It comes second, because in a
    -- cluster the message also reaches a waiter that subscribes at another server.
    if receivers > 0 then
      receivers = redis.pcall('PUBSUB', 'NUMSUB', 'redlock:call:' .. (process or ''))[2] or receivers
    end
    if mute or receivers > 0 then
      redis.pcall('SET', called, claimant(waiter) or '', 'PX', string.format('%.0f', time))
      coming = time
    end
    if receivers > 0 then return coming end -- or go on: somebody who can be called may come first
  end
  return 1 -- there may be more, so whoever asked has to look again
end
