-- reshare: renew for a reader; see readers.
--
-- KEYS  the lock key, and (optional) its readers
-- ARGV  those of renew, without fencing
-- Reply that of renew
--
-- Where the set cannot tell, any reader is renewed. That is safe: the marker keeps writers out, and
-- nobody shortens it below what was promised.

if not shared then return deny(holder and -1 or 0) end
local ttl, left = tonumber(ARGV[2]), redis.call('PTTL', key)
local own = readers and math.max(remaining(token), remaining('*')) or left
if own < tonumber(ARGV[4] or 1) then return deny(0) end
if ttl == 0 then return 1 end

redis.call('PEXPIRE', key, decimal(math.max(ttl, left)))
if readers then
  prolong(token, ttl)
else
  redis.call('SET', key, string.format('%s %.0f', SHARED_MARKER, math.max(ttl, unlisted or 0)), 'PX', decimal(math.max(ttl, left)))
end
return 1
