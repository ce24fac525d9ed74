#!lua
-- @name once
-- @purpose Decide whether an action may run: at most once per ttl (throttle), or only after ttl without calls (leading-edge debounce).
-- @key mark (string) records the last run or call
-- @arg ttl (ms) the interval
-- @arg [edge=leading] (leading|quiet) leading: skip calls within ttl of the last run; quiet: skip calls within ttl of the last call
-- @reply run (bool) false: skip it
-- @reply wait (ms) until a call may run, if there is no other call in between
-- @change A shorter ttl applies at once, counted from the last run (quiet: the last call). A longer one applies from the next.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL once 1 once:{report} 60000 leading
-- include: shared/args.lua shared/expiry.lua shared/protect.lua

local mark, ttl, edge = KEYS[1], whole(ARGV[1], 1, MAX_MS), ARGV[2] or 'leading'
local bad = needs_ms(ttl, 'ttl')
  or needs(edge == 'leading' or edge == 'quiet', 'edge must be leading or quiet')
if bad then return bad end

-- The mark's value is the TTL that it was given, which tells its age. Earlier releases store 1.
local value = redis.call('GET', mark)
local pttl = value and redis.call('PTTL', mark) or -2
local left, given = pttl, tonumber(value) or 0
if pttl >= 0 and not ends_with(ttl, pttl) then
  if given >= pttl then
    left = math.min(pttl, ttl - (given - pttl))
  elseif pttl > ttl then
    left = -1
  end
end
local busy = left >= 0 or pttl == -1
if busy and edge == 'leading' then
  return {0, left + 1}
end
local life = int(math.max(ttl, pttl)) -- for callers with a longer ttl
redis.call('SET', mark, life, 'PX', life)
protect(mark)
return busy and {0, ttl + 1} or {1, 0}
