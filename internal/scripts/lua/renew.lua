-- renew: begin the TTL anew, only if every key holds the token.
--
-- KEYS  the lock keys; with fencing, as many counter keys behind them
-- ARGV  1 token, 2 TTL in ms (0: only check, and change nothing), 3 (with fencing, or else empty) TTL of the counters in ms
--       4 (optional) the ms that a key must have left, or it counts as missing; 5 (optional) see deny
-- Reply 1 renewed, 0 a key is missing, -1 a key holds something else
--
-- PEXPIRE rather than SET: it works on a node that is out of memory. A TTL is
-- never shortened: a renewal that arrives late must not undo a later one.

local token, n, missing = ARGV[1], #KEYS, false
if ARGV[3] and ARGV[3] ~= '' then n = n / 2 end
for i = 1, n do
  local holder = redis.call('GET', KEYS[i])
  if ARGV[4] and holder == token and redis.call('PTTL', KEYS[i]) < tonumber(ARGV[4]) then holder = false end
  if not holder then
    missing = true
  elseif holder ~= token then
    return deny(-1)
  end
end
if missing then return deny(0) end
if ARGV[2] == '0' then return 1 end

for i = 1, #KEYS do
  local ttl = i > n and ARGV[3] or ARGV[2]
  if redis.call('PTTL', KEYS[i]) < tonumber(ttl) then
    redis.call('PEXPIRE', KEYS[i], ttl)
  end
end
return 1
