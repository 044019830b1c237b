-- guard: the failover guard, which runs before acquire or share.
--
-- KEYS  those of that script, then the marker
-- ARGV  those of that script, then the length of the pause in ms
-- Reply its reply, or the error PAUSED with the ms that are left. With the marker as the only
--       key: an array of the ms that are left and the replication id
--
-- The marker holds the server's replication id and the time when a client first saw it. A promotion
-- or a restart changes the id, and FLUSHALL deletes the marker. Either way locks may be forgotten,
-- and none is granted until they have expired. The run id would miss a failover and back.

local paused
do
  local marker, pause = table.remove(KEYS), tonumber(table.remove(ARGV))
  local info = redis.pcall('INFO', 'replication')
  if type(info) ~= 'string' then
    return redis.error_reply('NOGUARD the failover guard cannot work: scripts may not call INFO')
  end
  if string.find(info, 'role:slave', 1, true) then
    return redis.error_reply('READONLY the server is a replica')
  end
  local _, at = string.find(info, 'master_replid:', 1, true)
  local id = at and string.match(info, '^%w+', at + 1)
  if not id or not string.find(id, '[^0]') then
    return redis.error_reply('NOGUARD the failover guard cannot work: INFO shows no replication id')
  end

  local time = redis.pcall('TIME')
  if time.err then
    return redis.error_reply('NOGUARD the failover guard cannot work: scripts may not call TIME')
  end
  local now = time[1] * 1000 + math.floor(time[2] / 1000)
  local seen, since = string.match(redis.call('GET', marker) or '', '^(%w+) (%d+)$')
  -- A marker from the future, after the clock was set back, must not pause for longer than usual.
  if seen ~= id or tonumber(since) > now then
    since = now
    redis.call('SET', marker, string.format('%s %.0f', id, now))
  end
  local left = math.max(since + pause - now, 0)
  if #KEYS == 0 then return {left, id} end
  if left > 0 then paused = redis.error_reply(string.format('PAUSED %.0f', left)) end
end
