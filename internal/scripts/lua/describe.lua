-- describe: what a refusal says about the value of a key: 1 if readers hold it, the end of a token of
-- this library, or else false. That end is the character with the mark, the dot and the label.
-- The acquire and share scripts begin with these functions.

local function describe(holder)
  if string.find(holder, SHARED_MARKER, 1, true) == 1 then return 1 end
  local _, dot = string.find(holder, '^[%w_-]+%.')
  return dot == 23 and #holder <= 151 and string.sub(holder, 22)
end

-- identify returns enough of a token to tell it from others, and too little to use it. Ours begin at
-- random, but the values of other libraries can share a long prefix.
local function identify(holder)
  return string.sub(describe(holder) and holder or redis.sha1hex(string.sub(holder, 1, 256)), 1, 12)
end
