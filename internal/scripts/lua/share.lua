-- share: add a reader, unless a writer holds the key; see readers.
--
-- KEYS  the lock key, its readers, and (optional) its waiting writers, which also refuse the reader
-- ARGV  1 token, 2 TTL in ms
-- Reply that of acquire

if holder and not shared then return {redis.call('PTTL', key), describe(holder), 1} end
local barred = KEYS[3] and redis.call('PTTL', KEYS[3]) or 0
if barred > 0 and not (shared and remaining(token) > 0) then return {barred, 2, 1} end

local ttl = tonumber(ARGV[2])
if not shared then
  if not redis.call('SET', key, SHARED_MARKER, 'NX', 'PX', ttl) then return {0, '', 1} end
  redis.call('DEL', readers) -- Those of a lock that was broken must not come back.
elseif redis.call('PTTL', key) < ttl then
  redis.call('PEXPIRE', key, ttl)
end
prolong(token, ttl)
return 0
