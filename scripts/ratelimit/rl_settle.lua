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
-- @arg [token] (string) names this attempt, which is then charged also if another caller has cancelled its hold
-- @reply settled (bool) false: this call charged nothing
-- @reply returned (integer) tokens refunded; negative: extra tokens charged
-- @reply remaining (integer) tokens in the bucket; 0 while it is in debt
-- @reply outcome (1=charged|2=late|0=repeat|-1=unknown|-2=conflict) late: charged after expiry; conflict: settled at another amount
-- @change As in rl_reserve. A settled id is known for 10 minutes, an expired hold for 30 days, and a cancelled one not at all.
-- @complexity O(log N) with N holds
-- @flags allow-oom
-- @auxiliary
-- @since 0.1.0
-- @example FCALL rl_settle 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 1200 100000 1000 600
-- include: shared/clock.lua ratelimit/shared/reserve.lua

local id, actual, token, p = ARGV[1], whole(ARGV[2], 0, MAX_LIMIT), ARGV[6], nil
local bad = needs_hold_id(id) or needs(actual, 'actual must be a whole number from 0 to 1000000000') or needs_token(token)
if not bad then p, bad = token_bucket.parse(ARGV[3], ARGV[4], ARGV[5]) end
if bad then return bad end

local b = open_budget(KEYS, id, p, now_ms())
if actual > (b.amount or 0) and math.ceil((p[1] + actual) / p[2]) * p[3] > MAX_MS then -- what was reserved can always be charged
  return needs(false, 'the debt would take more than ten years to fill')
end
local outcome = settlement_of(b, actual, token)
if outcome <= 0 then
  return {0, 0, math.max(0, b.tokens), outcome}
end
sweep_holds(b)
local returned = record_hold(b, 'settled', actual, BUDGET_RETENTION) - actual
store_budget(b, returned)
return {1, returned, math.max(0, b.tokens), outcome}
