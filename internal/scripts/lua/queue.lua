-- queue: join or leave the queue of a key, or only check it; see call.
--
-- KEYS  the lock key, its queue, its redlock:called key
-- ARGV  1 the waiter, or '' to check only, 2 for how many microseconds it has waited, or -1 to leave, 3 how many ms a
--       waiter gets to come, 4 '1' if others hold the lock on other nodes: a free key then calls nobody for that long
-- Reply an array: how many wait before the one who joined; the remaining TTL of the key in ms, -1 if it never ends,
--       -2 if it is free; in how many ms a waiter has come: positive if it was called now, negative if it was called
--       before and nobody waits before the one who asks; then 1, only if readers hold the key
--
-- Who has waited for longer comes first, even in a queue that was lost meanwhile. The queue outlasts every
-- pause between two joins. If the key is free and nobody is on the way, the first waiter is called. A process that
-- joins or leaves is not on the way any more. If redlock:called is empty, the votes on other nodes may have been those of
-- the waiter that leaves.

local key, queue, called = KEYS[1], KEYS[2], KEYS[3]
local waiter, waited = ARGV[1], tonumber(ARGV[2])
local before, coming = 0, 0
if waited < 0 then
  redis.call('ZREM', queue, waiter)
elseif waiter ~= '' then
  local now = redis.pcall('TIME')
  if now.err then return {err = now.err .. ' (queues need TIME in scripts)'} end
  redis.call('ZADD', queue, now[1] * 1000000 + now[2] - waited, waiter)
  redis.call('PEXPIRE', queue, 300000)
  for _ = 1, 1000 do -- those who have died in the queue must not keep others waiting
    local first = redis.call('ZRANGE', queue, 0, 0)[1]
    if first == waiter or string.sub(first, 1, 1) == '-' then break end
    local receivers = redis.pcall('PUBSUB', 'NUMSUB', 'redlock:call:' .. string.match(first, '^%S*'))
    if receivers[2] ~= 0 then break end
    redis.call('ZREM', queue, first)
  end
  before = redis.call('ZRANK', queue, waiter)
end
local left = redis.call('PTTL', key)
if left == -2 and ARGV[4] == '1' then
  redis.call('SET', called, '', 'PX', ARGV[3])
elseif left == -2 then
  local process, ours = redis.call('GET', called), claimant(waiter)
  local over = process == ours or process == '' and waited < 0
  if not process or over then
    coming = call_next(queue, called, 0, ARGV[3])
    if coming > 0 and string.sub(waiter, 1, 1) == '-' and redis.call('GET', called) == ours then -- it learns of it now
      coming = tonumber(ARGV[3])
      redis.call('PEXPIRE', called, ARGV[3])
    end
  elseif process ~= '' and waiter ~= '' and before == 0 then
    coming = -redis.call('PTTL', called)
  end
elseif redis.pcall('GETRANGE', key, 0, #SHARED_MARKER - 1) == SHARED_MARKER then
  if redis.call('GET', called) == claimant(waiter) then redis.call('DEL', called) end -- unshare would respect it
  return {before, left, coming, 1}
end
return {before, left, coming}
