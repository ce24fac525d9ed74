#!lua
-- @name rl_sliding_counter
-- @purpose Limit calls with a sliding window counter, which is approximate and uses constant memory.
-- @key key (hash) start of the window, its count and the count of the one before
-- @key [receipt] (string) one per operation: a retry is not charged again, and rl_refund can refund it
-- @arg limit (count) calls per window, 1 to 1000000000; limit * window at most 2^50
-- @arg window (ms) length of the window
-- @arg cost (count) units to consume; 0 only checks
-- @reply limited (bool) true: denied, and nothing was written
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until the same call would be allowed; -1 = it was allowed, or never can be
-- @reply reset_after (ms) until the limit is fully replenished
-- @change A new limit applies to the present counts. A new window takes over the units in use, up to its limit. While two windows
-- @change alternate, each keeps its own counts, and every admitted call is charged to both.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL rl_sliding_counter 1 rl:{user:2} 100 60000 1
-- include: ratelimit/shared/sliding_counter.lua ratelimit/shared/consume.lua

local cost = whole(ARGV[3], 0, MAX_LIMIT)
local p, bad = sliding_counter.parse(ARGV[1], ARGV[2])
bad = bad or needs_cost(cost)
if bad then return bad end

return consume(sliding_counter, KEYS, p, cost)
