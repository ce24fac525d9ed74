#!lua flags=allow-oom
-- @name rl_cancel
-- @purpose Cancel a reservation made by rl_reserve, and return its tokens to the bucket.
-- @key bucket (hash) the bucket
-- @key holds (zset) reservation id to deadline, and records of ended reservations
-- @key costs (hash) reservation id to tokens, and those records
-- @arg id (string) the reservation's id
-- @arg capacity (count) tokens the full bucket holds
-- @arg refill (count) tokens added every interval
-- @arg interval (ms) time between refills
-- @arg [token] (string) cancels only for this attempt: the hold stays while others share it
-- @reply cancelled (bool) false: the reservation was already settled, cancelled or expired, or stays for other attempts
-- @reply returned (count) tokens given back
-- @reply remaining (count) tokens in the bucket
-- @change As in rl_reserve.
-- @complexity O(log N) with N holds
-- @flags allow-oom
-- @auxiliary
-- @since 0.1.0
-- @example FCALL rl_cancel 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 100000 1000 600
-- include: shared/clock.lua ratelimit/shared/reserve.lua

local id, token, p = ARGV[1], ARGV[5], nil
local bad = needs_hold_id(id) or needs_token(token)
if not bad then p, bad = token_bucket.parse(ARGV[2], ARGV[3], ARGV[4]) end
if bad then return bad end

local b = open_budget(KEYS, id, p, now_ms())
local returned = cancel_hold(b, token)
if returned then
  store_budget(b, returned)
end
returned = returned or 0
return {returned > 0 and 1 or 0, returned, math.max(0, b.tokens)}
