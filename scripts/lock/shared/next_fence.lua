-- The issuing side of fencing.
-- include: shared/args.lua shared/clock.lua shared/protect.lua

-- next_fence advances a counter to a new fence: the time in microseconds, or the next number if that is higher. The counter keeps
-- fences rising when the clock is set back. The clock does so when the counter is restored or lost, because an acquisition takes longer
-- than a microsecond. Call it before other writes: it fails on a key of another type.
local function next_fence(counter, now)
  local fence = redis.call('INCR', counter)
  if fence < now then
    fence = now
    redis.call('SET', counter, int(fence), 'KEEPTTL')
  end
  protect(counter)
  return fence
end

-- held_fence returns the fence of a mutex's holder, or a new one if the counter was lost.
local function held_fence(counter)
  return tonumber(redis.call('GET', counter)) or next_fence(counter, now_us())
end
