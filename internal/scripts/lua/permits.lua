-- permits: join or leave the queue of a semaphore, or offer free permits to its first waiters.
--
-- KEYS  the semaphore's key, which only selects the slot; its queue; its claims
-- ARGV  1 'join', 'leave', 'offer', or 'return', which is an offer that overrides claims,
--       2 the waiter that asks, or '',
--       3... join: for how many microseconds it has waited; otherwise the numbers of permits
-- Reply an array: how many wait before the one that joined, how many were woken, and the permit
--       that has gone to the waiter that asks, or 0
--
-- A waiter is a process name, a number, and how many ms it needs to acquire a permit, with spaces
-- between. A wake-up is its number and that of the permit. The permit is then claimed for that
-- time, so that a second offer does not send another waiter after it.

local queue, claims, verb, asker = KEYS[2], KEYS[3], ARGV[1], ARGV[2]
if verb == 'leave' then
  redis.call('ZREM', queue, asker)
  return {0, 0, 0}
end
if verb == 'return' then
  redis.call('ZREM', claims, ARGV[3])
  if redis.call('EXISTS', queue) == 0 then return {0, 0, 0} end
end

-- first returns the first waiter whose process is still subscribed, and drops those before it.
local function first()
  for _ = 1, 1000 do
    local waiter = redis.call('ZRANGE', queue, 0, 0)[1]
    if not waiter then return end
    local process, number, needs = string.match(waiter, '^(%S+) (%d+) (%d+)$')
    local channel = process and 'redlock:call:' .. process
    if channel and (waiter == asker or redis.pcall('PUBSUB', 'NUMSUB', channel)[2] ~= 0) then
      return waiter, channel, number, needs
    end
    redis.call('ZREM', queue, waiter)
  end
end

local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
if verb == 'join' then
  redis.call('ZADD', queue, 'NX', now - ARGV[3], asker)
  redis.call('PEXPIRE', queue, 300000)
  first()
  return {redis.call('ZRANK', queue, asker), 0, 0}
end

local woken, own = 0, 0
redis.call('ZREMRANGEBYSCORE', claims, 0, now)
for i = 3, #ARGV do
  while not redis.call('ZSCORE', claims, ARGV[i]) do
    local waiter, channel, number, needs = first()
    if not waiter then return {0, woken, own} end
    if waiter == asker or redis.call('PUBLISH', channel, number .. ' ' .. ARGV[i]) > 0 then
      if waiter == asker then own = tonumber(ARGV[i]) else woken = woken + 1 end
      redis.call('ZADD', claims, now + needs * 1000, ARGV[i])
      if redis.call('PTTL', claims) < tonumber(needs) then redis.call('PEXPIRE', claims, needs) end
    end
    redis.call('ZREM', queue, waiter)
  end
end
return {0, woken, own}
