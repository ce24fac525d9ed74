#!lua flags=allow-oom
-- @name rl_settle
-- @purpose Settle a reservation with the actual usage: refund unused tokens, or charge the excess even if the bucket goes negative.
-- @key bucket (hash) the bucket
-- @key holds (zset) reservation id to deadline
-- @key costs (hash) reservation id to tokens
-- @arg id (string) the reservation's id
-- @arg actual (count) tokens actually used
-- @arg capacity (count) tokens the full bucket holds
-- @arg refill (count) tokens added every interval
-- @arg interval (ms) time between refills
-- @reply settled (bool) false: the reservation was already settled, cancelled or expired, and nothing is charged
-- @reply returned (integer) tokens refunded; negative: extra tokens charged
-- @reply remaining (integer) tokens in the bucket; 0 while it is in debt
-- @change As in rl_reserve.
-- @complexity O(log N) with N holds
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL rl_settle 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 1200 100000 1000 600
-- include: shared/clock.lua ratelimit/shared/reserve.lua

local id, actual, p = ARGV[1], whole(ARGV[2], 0, MAX_LIMIT), nil
local bad = needs_text(id, 'id')
  or needs(actual, 'actual must be a whole number from 0 to 1000000000')
if not bad then p, bad = token_bucket.parse(ARGV[3], ARGV[4], ARGV[5]) end
bad = bad or needs(math.ceil((p[1] + actual) / p[2]) * p[3] <= MAX_MS, 'the debt would take more than ten years to fill')
if bad then return bad end

return settle_hold(KEYS, id, actual, p, now_ms())
