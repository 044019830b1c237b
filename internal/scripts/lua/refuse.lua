-- refuse: makes the error of a pause. It has the ms that are left, and the time at which the pause began.
--
-- Each further loss of keys changes that time. So a pass is good only for the losses that its
-- holder has known of, however late its command arrives.
--
-- With IN_PAUSE, a holder restores keys that no other node vouches for. Only a pause shows that nobody
-- else has had them.

local paused
if pause_left > 0 then
  paused = pass ~= pause_began and redis.error_reply(string.format('%s %.0f %.0f', pause_code, pause_left, pause_began))
elseif ARGV[#ARGV] == IN_PAUSE then
  return {0, '', '', 1}
end
