#!lua flags=allow-oom
-- @name rl_settle
-- @purpose Charge the actual usage of a reservation once, also if it has expired or the bucket goes negative.
-- @key bucket (hash) the bucket
-- @key holds (zset) reservation id to deadline, and records of ended reservations
-- @key costs (hash) reservation id to tokens, and those records
-- @arg id (string) the reservation's id
-- @arg actual (count) tokens actually used
-- @arg capacity (count) tokens the full bucket holds
-- @arg refill (count) tokens added every interval
-- @arg interval (ms) time between refills
-- @reply settled (bool) false: this call charged nothing
-- @reply returned (integer) tokens refunded; negative: extra tokens charged
-- @reply remaining (integer) tokens in the bucket; 0 while it is in debt
-- @reply outcome (1=charged|2=late|0=repeat|-1=unknown|-2=conflict) late: charged after expiry; conflict: settled at another amount
-- @change As in rl_reserve. A settled id is known for 10 minutes, an expired hold for 30 days, and a cancelled one not at all.
-- @complexity O(log N) with N holds
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL rl_settle 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 1200 100000 1000 600
-- include: shared/clock.lua ratelimit/shared/reserve.lua

local id, actual, p = ARGV[1], whole(ARGV[2], 0, MAX_LIMIT), nil
local bad = needs_hold_id(id) or needs(actual, 'actual must be a whole number from 0 to 1000000000')
if not bad then p, bad = token_bucket.parse(ARGV[3], ARGV[4], ARGV[5]) end
bad = bad or needs(math.ceil((p[1] + actual) / p[2]) * p[3] <= MAX_MS, 'the debt would take more than ten years to fill')
if bad then return bad end

local b = open_budget(KEYS, id, p, now_ms())
local outcome = settlement_of(b, actual)
if outcome <= 0 then
  return {0, 0, math.max(0, b.tokens), outcome}
end
sweep_holds(b)
local returned = settle_hold(b, actual, BUDGET_RETENTION) - actual
store_budget(b, returned)
return {1, returned, math.max(0, b.tokens), outcome}
