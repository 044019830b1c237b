-- notice: tells holders that a lock is being broken, so that they check theirs. They read it with inspect.
--
-- KEYS  the key of the notice
-- ARGV  1 its TTL in ms
-- Reply 0

redis.call('DEL', KEYS[1]) -- A full server allows this write, and then the next.
redis.call('SET', KEYS[1], '', 'PX', ARGV[1])
return 0
