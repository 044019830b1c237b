-- deny: how to reply that the token does not hold the keys. The renew and reshare scripts begin with it.
--
-- A check (a TTL of 0) also reaches servers whose role the client has not verified. A replica may lag
-- behind its master or be about to load its data, so it must not end a lock.
--
-- INFO shows any replica. A user without permission for it still finds one that is read-only, by a
-- write that changes nothing.
--
-- A proxy may keep a connection open through a failover. So a renewal can name its master's replication id
-- in ARGV 5, and that master's successor then refuses it. The client connects again, and sees the change.

if ARGV[5] and string.find(tostring(redis.pcall('INFO', 'replication')), 'master_replid2:' .. ARGV[5], 1, true) then
  return redis.error_reply('MASTERDOWN a promoted replica has taken over this connection')
end

local function replica()
  local info = redis.pcall('INFO', 'replication')
  if type(info) == 'string' then return string.find(info, 'role:slave', 1, true) end
  local wrote
  if redis.call('GET', KEYS[1]) then
    wrote = redis.pcall('SET', KEYS[1], '', 'NX', 'PX', '1')
  else
    wrote = redis.pcall('DEL', KEYS[1])
  end
  return type(wrote) == 'table' and wrote.err and string.find(wrote.err, 'READONLY', 1, true)
end

local function deny(reply)
  if ARGV[2] == '0' and replica() then
    return redis.error_reply('READONLY the server is a replica')
  end
  return reply
end
