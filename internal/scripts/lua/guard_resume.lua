-- guard_resume: what a pause means for a script that takes a lock over.
--
-- ARGV  those of that script, then the ms for which a key outlasts its lock
--
-- A key with less than that left is either over, or was set by a client without the guard. During a
-- pause, an old master may be about to drop its copy and grant the lock. At other times no other
-- server grants locks, so the token shows that nobody else has had this one.
--
-- After a promotion, clients may use the old master for longer. The added third is for their proofs, and for drift.

local least = table.remove(ARGV) + longer * 4 / 3
for i = 1, paused and #KEYS or 0 do
  if redis.pcall('GET', KEYS[i]) == ARGV[1] and redis.call('PTTL', KEYS[i]) < least then return paused end
end
