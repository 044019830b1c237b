-- inspect: read one lock, and change nothing.
--
-- KEYS  the lock key; then its counter, its queue, both or neither
-- Reply an array: its value; its remaining TTL in ms, -1 if it never ends, -2 if the key is free,
--       -3 if it cannot be a lock's, with the reason as the value; its fencing counter, 0 if there
--       is none that can be read; how many wait in its queue (see call)
--
-- A value may be megabytes of other data. The side keys are told apart by their types.

local holder, left = redis.pcall('GETRANGE', KEYS[1], 0, 256), -3
if type(holder) == 'table' then
  holder = holder.err
elseif #holder > 256 then
  holder = 'ERR a value of more than 256 bytes is no token'
else
  left = redis.call('PTTL', KEYS[1])
end
local counter, waiters = KEYS[2] and redis.pcall('GET', KEYS[2]), KEYS[2] and redis.pcall('ZCARD', KEYS[#KEYS])
counter = type(counter) == 'string' and string.find(counter, '^%d+$') and tonumber(counter) or 0
if counter >= 9007199254740992 then counter = 0 end
if type(waiters) ~= 'number' then waiters = 0 end
return {holder, left, counter, waiters}
