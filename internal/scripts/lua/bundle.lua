-- bundle: the end of a script whose calls can be bundled. Before it is the function one, which carries out a single
-- call, and before that the guard, which runs once for all calls and has taken its keys and arguments away.
--
-- KEYS  those of each call in turn; all calls have equally many
-- ARGV  1 the number of calls, 2 BUNDLE, where a single call has a time, 3... their tokens, and then the
--       other arguments of a call, which they share
-- Reply an array with the reply or the error of each call

if ARGV[2] ~= BUNDLE then return one(KEYS, ARGV) end

-- The calls take turns with two tables, which saves time. So a call may change its arguments only as each would.
local all_keys, tokens, calls = KEYS, ARGV, ARGV[1] + 0
local width, keys, args, replies = #all_keys / calls, {}, {'', unpack(tokens, calls + 3)}, {}
for call = 1, calls do
  for i = 1, width do keys[i] = all_keys[(call - 1) * width + i] end
  args[1] = tokens[call + 2]

  -- pcall: the other calls must get their own replies. What it catches is a text or a table, by the server's version.
  local returned, reply = pcall(one, keys, args)
  replies[call] = (returned or type(reply) == 'table') and reply or {err = reply}
end
return replies
