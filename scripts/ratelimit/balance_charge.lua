#!lua
-- @name balance_charge
-- @purpose Charge an amount to a prepaid balance if it is available, once for each id.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg id (string) the charge's id; if it has a hold of this amount, that is settled
-- @arg amount (count) 1 to 10^15
-- @arg [retention=86400000] (ms) how long the id is known, and the charge can be refunded; at least a minute
-- @reply outcome (1=charged|0=repeat|-1=insufficient) repeat and insufficient write nothing
-- @reply balance (integer) top-ups minus charges
-- @reply available (integer) the balance minus its holds
-- @reply backlog (count) expired holds that still count as held. If it is not 0, balance_reap makes more available
-- @error CONFLICT the id was charged, or has a hold, with another amount
-- @change A charged id keeps its retention.
-- @complexity O(log N) with N holds and records
-- @flags none
-- @stamped
-- @since 0.9.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- @example FCALL balance_charge 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-3 300
-- include: shared/clock.lua ratelimit/shared/balance.lua
local id = ARGV[1]
local amount, bad = parse_amount(ARGV[2], 1)
local retention, bad_retention = parse_retention(ARGV[3])
bad = bad or needs_hold_id(id) or bad_retention
if bad then return bad end

local b = open_balance(KEYS, id, now_ms(), SWEEP)
local backlog = balance_backlog(b)
if b.state == 'settled' then
  return b.amount == amount and {0, b.balance, b.balance - b.held, backlog} or amount_conflict('settled', b.amount, amount)
end
bad = hold_error(b, amount)
if bad then return bad end

local covered = is_covered(b, amount)
if covered then
  charge_balance(b, amount, retention)
end
return {covered and 1 or -1, b.balance, b.balance - b.held, backlog}
