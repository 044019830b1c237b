-- guardable: fail unless scripts see what the failover guard needs. Unlike guard, it starts no pause.
--
-- KEYS  any lock key, which only selects the server
-- ARGV  'TIME' to try that command too; otherwise only INFO is tried
-- Reply 1

if ARGV[1] then redis.call('TIME') end
if string.find(redis.call('INFO', 'replication'), 'master_replid:0*[1-9a-zA-Z]') then return 1 end
return redis.error_reply('ERR INFO shows no replication id')
