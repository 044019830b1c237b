-- survey: read which locks are free, and change nothing.
--
-- KEYS  the lock keys
-- Reply an array: for each key its remaining TTL in ms, -1 if it never ends, -2 if it is free

local left = {}
for i = 1, #KEYS do left[i] = redis.call('PTTL', KEYS[i]) end
return left
