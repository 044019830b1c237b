-- master: only a master may report a holder. The scripts that report holders begin with this function.
--
-- A replica shows its master's keys, even those that the master has deleted since. So does a member of a
-- cluster that is down, which may have been replaced, if it has cluster-allow-reads-when-down. Only a write
-- tells these from a master, because an ACL may deny INFO. A master that refuses writes for another reason,
-- such as full memory, still knows its holders.

-- no_master returns the server's error if it may not report the holder of key. written is the reply to a
-- write that the script has already tried, or nil. The key must exist, or the SET below would create it.
local function no_master(key, written)
  if written == nil then written = redis.pcall('SET', key, '', 'NX', 'PX', '1') end
  local err = written and written.err or ''
  if string.find(err, 'READONLY', 1, true) or string.find(err, 'cluster is down', 1, true) then return written end
end
