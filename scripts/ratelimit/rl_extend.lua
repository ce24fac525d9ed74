#!lua flags=allow-oom
-- @name rl_extend
-- @purpose Extend a reservation made by rl_reserve, unless it has ended.
-- @key bucket (hash) the bucket
-- @key holds (zset) reservation id to deadline, and records of ended reservations
-- @key costs (hash) reservation id to tokens, and those records
-- @arg id (string) the reservation's id
-- @arg capacity (count) tokens the full bucket holds
-- @arg refill (count) tokens added every interval
-- @arg interval (ms) time between refills
-- @arg hold (ms) time from now until it expires
-- @reply held (bool) false: it was settled or cancelled, or has expired
-- @change As in rl_reserve.
-- @complexity O(log N) with N holds
-- @flags allow-oom
-- @idempotent
-- @since 0.8.0
-- @example FCALL rl_reserve 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 1500 100000 1000 600 60000
-- @example FCALL rl_extend 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 100000 1000 600 60000
-- include: shared/clock.lua ratelimit/shared/reserve.lua

local id, hold, p = ARGV[1], whole(ARGV[5], 1, MAX_MS), nil
local bad = needs_hold_id(id) or needs_ms(hold, 'hold')
if not bad then p, bad = token_bucket.parse(ARGV[2], ARGV[3], ARGV[4]) end
if bad then return bad end

local b = open_budget(KEYS, id, p, now_ms())
if b.state ~= 'held' then
  return 0
end
reserve_tokens(b, b.amount, hold)
return 1
