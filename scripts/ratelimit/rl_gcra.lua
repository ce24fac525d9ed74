#!lua
-- @name rl_gcra
-- @purpose Limit calls evenly (GCRA): count per period, with bursts of up to max_burst + 1; the best default.
-- @key key (string) theoretical arrival time (us), and the rule that wrote it
-- @key [receipt] (string) named after the operation: charged once, refundable by rl_refund
-- @arg max_burst (count) calls beyond the first that may come at once, 0 to 999999999
-- @arg count (count) calls per period
-- @arg period (ms) the period
-- @arg cost (count) what this call counts for; 0 looks without counting
-- @reply limited (bool) true: denied, and nothing was written
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until the same call is admitted; -1 = it was, or it never can be
-- @reply reset_after (ms) until nothing counts any more
-- @change A new rule takes over the units in use, up to its burst, and drains them at the faster of both rates. While two rules
-- @change alternate, each keeps its own count, and every admitted call is charged to both.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL rl_gcra 1 rl:{user:7} 15 30 60000 1
-- include: ratelimit/shared/gcra.lua ratelimit/shared/consume.lua

local cost = whole(ARGV[4], 0, MAX_LIMIT)
local p, bad = gcra.parse(ARGV[1], ARGV[2], ARGV[3])
bad = bad or needs_cost(cost)
if bad then return bad end

return consume(gcra, KEYS, p, cost)
