-- guardable: fail unless scripts see what the failover guard needs. Unlike guard, it starts no pause.
--
-- KEYS  any lock key, which only selects the server
-- Reply 1

redis.call('TIME')
if string.find(redis.call('INFO', 'replication'), 'master_replid:0*[1-9a-zA-Z]') then return 1 end
return redis.error_reply('ERR INFO shows no replication id')
