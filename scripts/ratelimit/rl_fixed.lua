#!lua
-- @name rl_fixed
-- @purpose Limit calls with a fixed window. This is the cheapest algorithm, but allows up to twice the limit around a window boundary.
-- @key key (hash) count and end of the window
-- @key [receipt] (string) one per operation: a retry is not charged again, and rl_refund can refund it
-- @arg limit (count) calls per window, 1 to 1000000000
-- @arg window (ms) length of the window, from its first call
-- @arg cost (count) units to consume; 0 only checks
-- @arg [aligned=0] (bool) true: windows start at multiples of their length
-- @reply limited (bool) true: denied, and nothing was written
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until the same call would be allowed; -1 = it was allowed, or never can be
-- @reply reset_after (ms) until the limit is fully replenished
-- @change A new limit applies to the present count. A shorter window applies at once, and leaves the count of the longer one intact.
-- @change A longer window applies from the next admitted call.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL rl_fixed 1 rl:{user:1} 100 60000 1
-- include: ratelimit/shared/fixed.lua ratelimit/shared/consume.lua

local cost = whole(ARGV[3], 0, MAX_LIMIT)
local p, bad = fixed.parse(ARGV[1], ARGV[2], ARGV[4])
bad = bad or needs_cost(cost)
if bad then return bad end

return consume(fixed, KEYS, p, cost)
