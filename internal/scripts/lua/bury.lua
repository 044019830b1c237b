-- bury: take a lock from its holders, and leave a tombstone that keeps others out; see readers.
--
-- KEYS  the lock key, and (for a shared lock) its readers
-- ARGV  1 the tombstone, 2 its TTL in ms, 3... the holders' tokens
-- Reply the most ms that one of the tokens had left. If none was there: -1 the tombstone was, and
--       begins its TTL anew, -2 neither was, -3 a rival holds the key, -4 the key has no TTL, and is left alone
--
-- Among readers, the tombstone is one more reader. So those that have come later keep their lock.

if not holder then return -2 end
local ttl, left = tonumber(ARGV[2]), redis.call('PTTL', key)
local found = -2

if shared and readers then
  if left == -1 then return -4 end
  if remaining(token) > 0 then found = -1 end
  for i = 3, #ARGV do
    local rest = remaining(ARGV[i])
    if redis.call('ZREM', readers, ARGV[i]) == 1 then found = math.max(found, rest) end
  end
  if found ~= -2 then
    prolong(token, ttl)
    redis.call('PEXPIRE', key, decimal(redis.call('ZRANGE', readers, -2, -2, 'WITHSCORES')[2] - now))
  end
  return found
end

for i = 3, #ARGV do
  if holder == ARGV[i] then found = math.max(left, 0) end
end
if holder == token then found = -1 end
if found == -2 then return -3 end
if left == -1 then return -4 end
redis.call('DEL', key) -- A full server allows this write, and then the next.
redis.call('SET', key, token, 'PX', ARGV[2])
return found
