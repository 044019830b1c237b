-- role: asks for the role of a server from which the address has led away, or to which it has led back.
--
-- KEYS  1 the marker
-- ARGV  1 the server's run id, 2 '1' if a master is to pause, or else '0'
-- Reply 1 a master, -1 a replica, 0 it cannot tell, or a proxy has given the connection to another server

local function shows(section, text)
  return string.find(tostring(redis.pcall('INFO', section)), text, 1, true)
end

if not shows('server', 'run_id:' .. ARGV[1]) then return 0 end
if shows('replication', 'role:slave') then return -1 end
if not shows('replication', 'role:master') then return 0 end

if ARGV[2] == '1' then redis.call('DEL', KEYS[1]) end
return 1
