-- returned: notes that a client's address leads to this master, and pauses it if it may have been replaced meanwhile.
--
-- KEYS  1 the marker, 2 the record: the replication id, the most replicas that it has had at once, its count of
--       full resynchronisations, and the second of the last call
-- ARGV  1 the seconds for which the address must stay away before another master can have granted a lock
-- Reply 0
--
-- A master cannot tell whether a missing replica has died or has been promoted. So it pauses only after such a
-- silence, and once for each loss. A full resynchronisation counts as a loss, because the replica may have been
-- the master in between. Without any replica, it was only a backup.

local info, now, present = redis.call('INFO', 'replication'), redis.call('TIME')[1], 0
local id = string.find(info, 'role:master', 1, true) and string.match(info, 'master_replid:(%w+)')
if not id then return 0 end
for lag in string.gmatch(info, 'state=online,offset=%d+,lag=(%d+)') do
  if tonumber(lag) <= 2 then present = present + 1 end -- A replica reports each second, and the lag is rounded.
end

local syncs = string.match(tostring(redis.pcall('INFO', 'stats')), 'sync_full:(%d+)') or '0'
local of, had, synced, called = string.match(redis.call('GET', KEYS[2]) or '', '^(%w+) (%d+) (%d+) (%d+)$')
if of ~= id then
  had = 0
elseif now - called >= tonumber(ARGV[1]) and (present < tonumber(had) or (present > 0 and syncs ~= synced)) then
  redis.call('DEL', KEYS[1])
  had = 0
end
redis.call('SET', KEYS[2], string.format('%s %.0f %s %s', id, math.max(tonumber(had), present), syncs, now))
return 0
