-- deny: how to reply that the token does not hold the keys. The renew and reshare scripts begin with it.
--
-- A check (a TTL of 0) also reaches servers whose role the client has not verified. A replica may lag
-- behind its master or be about to load its data, so it must not end a lock.
--
-- pcall: a user without permission for INFO still learns of a loss.

local function deny(reply)
  if ARGV[2] == '0' and string.find(tostring(redis.pcall('INFO', 'replication')), 'role:slave', 1, true) then
    return redis.error_reply('READONLY the server is a replica')
  end
  return reply
end
