-- Times to live of keys shared by several owners.
-- include: shared/args.lua

-- outlive makes key live at least until at (ms since 1970): one owner's short time never cuts another's.
local function outlive(key, at)
  if redis.call('PEXPIRETIME', key) < at then
    redis.call('PEXPIREAT', key, int(at))
  end
end

-- ends_with tells whether a duration is about what is left of an earlier one. Its caller counts down to a fixed moment, such as
-- midnight, and has not changed an option.
local function ends_with(duration, left)
  return math.abs(duration - left) < math.min(duration / 100, 2000)
end
