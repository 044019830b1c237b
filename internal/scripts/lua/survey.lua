-- survey: read which locks are free, and change nothing.
--
-- KEYS  the lock keys
-- Reply an array: for each key its remaining TTL in ms, -1 if it never ends, -2 if it is free.
--       If any is held, a replica replies with its error instead; see master

local left, held = {}, nil
for i = 1, #KEYS do
  left[i] = redis.call('PTTL', KEYS[i])
  if left[i] ~= -2 then held = KEYS[i] end
end
return held and no_master(held) or left
