#!lua
-- @name rl_token_bucket
-- @purpose Limit calls with a token bucket, which allows bursts up to its capacity and is refilled at fixed intervals.
-- @key key (hash) tokens and the moment of the last refill
-- @key [receipt] (string) one per operation: a retry is not charged again, and rl_refund can refund it
-- @arg capacity (count) tokens the full bucket holds, 1 to 1000000000
-- @arg refill (count) tokens added every interval
-- @arg interval (ms) time between refills
-- @arg cost (count) tokens this call takes; 0 only checks
-- @reply limited (bool) true: denied, and nothing was written
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until the same call would be allowed; -1 = it was allowed, or never can be
-- @reply reset_after (ms) until the limit is fully replenished
-- @change A new rule takes over the tokens that were used, up to its capacity, and its rate applies from the last refill. Two rules
-- @change that alternate each keep their own tokens, and every admitted call counts for both.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL rl_token_bucket 1 rl:{user:4} 100 10 1000 1
-- include: ratelimit/shared/token_bucket.lua ratelimit/shared/consume.lua

local cost = whole(ARGV[4], 0, MAX_LIMIT)
local p, bad = token_bucket.parse(ARGV[1], ARGV[2], ARGV[3])
bad = bad or needs_cost(cost)
if bad then return bad end

return consume(token_bucket, KEYS, p, cost)
