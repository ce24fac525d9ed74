#!lua flags=allow-oom
-- @name rl_cancel
-- @purpose Cancel a reservation made by rl_reserve, and return its tokens to the bucket.
-- @key bucket (hash) the bucket
-- @key holds (zset) reservation id to deadline
-- @key costs (hash) reservation id to tokens
-- @arg id (string) the reservation's id
-- @arg capacity (count) tokens the full bucket holds
-- @arg refill (count) tokens added every interval
-- @arg interval (ms) time between refills
-- @reply cancelled (bool) false: the reservation was already settled, cancelled or expired
-- @reply returned (count) tokens given back
-- @reply remaining (count) tokens in the bucket
-- @change As in rl_reserve.
-- @complexity O(log N) with N holds
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL rl_cancel 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 100000 1000 600
-- include: shared/clock.lua ratelimit/shared/reserve.lua

local id, p = ARGV[1], nil
local bad = needs_text(id, 'id')
if not bad then p, bad = token_bucket.parse(ARGV[2], ARGV[3], ARGV[4]) end
if bad then return bad end

return settle_hold(KEYS, id, 0, p, now_ms())
