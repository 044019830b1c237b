-- guardable: fail unless scripts see what the failover guard needs. Unlike guard, it starts no pause.
--
-- KEYS  any lock key, which only selects the server
-- ARGV  'TIME' to try that command too; otherwise only INFO is tried.
--       Or HOMES and another key, to try only whether scripts may use a key that they have not declared
-- Reply the text of INFO, or the error NOHOME as from homes

if ARGV[1] == HOMES then
  local found = redis.pcall('EXISTS', ARGV[2])
  return type(found) == 'number' and '' or redis.error_reply('NOHOME ' .. found.err)
end

if ARGV[1] then redis.call('TIME') end
if not string.find(redis.call('INFO', 'replication'), 'master_replid:0*[1-9a-zA-Z]') then
  return redis.error_reply('ERR INFO shows no replication id')
end
local all = redis.pcall('INFO')
return type(all) == 'string' and all or ''
