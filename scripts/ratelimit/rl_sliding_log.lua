#!lua
-- @name rl_sliding_log
-- @purpose Limit calls with a sliding window log, which is exact and stores a timestamp for each unit.
-- @key key (zset) time of every admitted unit (us)
-- @key [receipt] (string) one per operation: a retry is not charged again, and rl_refund can refund it
-- @arg limit (count) units in any window, 1 to 10000 (about 100 bytes each)
-- @arg window (ms) length of the window
-- @arg cost (count) units to consume, 0 to 1000; 0 only checks
-- @reply limited (bool) true: denied, and nothing was written
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until the same call would be allowed; -1 = it was allowed, or never can be
-- @reply reset_after (ms) until the limit is fully replenished
-- @change A new rule applies at once to the logged units. A longer window does not see those that a shorter one dropped before.
-- @change While two windows alternate, the shorter does not lower the count of the longer.
-- @complexity O(log N + cost) with N units in the log
-- @flags none
-- @since 0.1.0
-- @example FCALL rl_sliding_log 1 rl:{user:3} 100 60000 1
-- include: ratelimit/shared/sliding_log.lua ratelimit/shared/consume.lua

local cost = whole(ARGV[3], 0, MAX_BATCH)
local p, bad = sliding_log.parse(ARGV[1], ARGV[2])
bad = bad or needs(cost, 'cost must be a whole number from 0 to 1000')
if bad then return bad end

return consume(sliding_log, KEYS, p, cost)
