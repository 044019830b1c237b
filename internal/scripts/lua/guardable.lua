-- guardable: fail unless scripts see what the failover guard needs. Unlike guard, it starts no pause.
--
-- KEYS  any lock key, which only selects the server
-- ARGV  'TIME' to try that command too; otherwise only INFO is tried
-- Reply the text of INFO

if ARGV[1] then redis.call('TIME') end
if not string.find(redis.call('INFO', 'replication'), 'master_replid:0*[1-9a-zA-Z]') then
  return redis.error_reply('ERR INFO shows no replication id')
end
local all = redis.pcall('INFO')
return type(all) == 'string' and all or ''
