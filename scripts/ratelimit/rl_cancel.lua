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
local bad = needs_hold_id(id)
if not bad then p, bad = token_bucket.parse(ARGV[2], ARGV[3], ARGV[4]) end
if bad then return bad end

local b, returned = open_budget(KEYS, id, p, now_ms()), 0
if b.state == 'held' or b.state == 'expired' then
  sweep_holds(b)
  returned = end_hold(b)
  store_budget(b, returned)
end
return {b.state == 'held' and 1 or 0, returned, math.max(0, b.tokens)}
