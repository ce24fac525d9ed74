#!lua flags=allow-oom
-- @name balance_settle
-- @purpose Charge the actual amount of a hold once, also if it has expired or the balance goes negative.
-- @key account (hash) the balance, the amount on hold and the top-ups; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg id (string) the hold's id
-- @arg amount (count) 0 to 10^15; it may exceed the hold
-- @arg [retention=86400000] (ms) how long the settled id is known; at least a minute
-- @reply outcome (1=charged|2=late|0=repeat|-1=unknown) late: charged after expiry; repeat and unknown charge nothing
-- @reply balance (integer) top-ups minus charges
-- @error CONFLICT the id was settled with another amount
-- @error OVERFLOW the debt would exceed 10^15
-- @change A settled id keeps its retention. An expired hold is known for 30 days, and a cancelled one not at all.
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @since 0.8.0
-- @example FCALL balance_settle 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-2 650
-- include: shared/clock.lua ratelimit/shared/balance.lua

local id, retention = ARGV[1], whole(ARGV[3] or 86400000, 60000, MAX_MS)
local amount, bad = parse_amount(ARGV[2], 0)
bad = bad or needs_hold_id(id)
  or needs(retention, 'retention must be a whole number of milliseconds from 60000 to 315360000000')
if bad then return bad end

local b = open_balance(KEYS, id, now_ms(), SWEEP)
local outcome = settlement_of(b, amount)
if outcome == settlement.conflict then
  return amount_conflict('settled', b.amount, amount)
elseif outcome <= 0 then
  return {outcome, b.balance}
elseif b.balance - amount < -MAX_AMOUNT then
  return redis.error_reply('OVERFLOW the debt would exceed 1000000000000000')
end
sweep_holds(b)
b.balance, b.held = b.balance - amount, b.held - settle_hold(b, amount, retention)
store_balance(b)
return {outcome, b.balance}
