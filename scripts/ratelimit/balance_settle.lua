#!lua flags=allow-oom
-- @name balance_settle
-- @purpose Charge the actual amount of a hold once, also if it has expired or the balance goes negative.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg id (string) the hold's id
-- @arg amount (count) 0 to 10^15; it may exceed the hold
-- @arg [retention=86400000] (ms) how long the settled id is known; at least a minute
-- @arg [token] (string) names this attempt, which is then charged also if another caller has cancelled its hold
-- @reply outcome (1=charged|2=late|0=repeat|-1=unknown) late: charged after expiry; repeat and unknown charge nothing
-- @reply balance (integer) top-ups minus charges
-- @error CONFLICT the id was settled with another amount
-- @error OVERFLOW the debt would exceed 10^15
-- @change A settled id keeps its retention. An expired hold is known for 30 days, and a cancelled one not at all.
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @auxiliary
-- @since 0.8.0
-- @example FCALL balance_settle 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-2 650
-- include: shared/clock.lua ratelimit/shared/balance.lua

local id, token = ARGV[1], ARGV[4]
local amount, bad = parse_amount(ARGV[2], 0)
local retention, bad_retention = parse_retention(ARGV[3])
bad = bad or needs_hold_id(id) or bad_retention or needs_token(token)
if bad then return bad end

local b = open_balance(KEYS, id, now_ms(), SWEEP)
local outcome, failure = settle_balance(b, amount, retention, token)
return failure or {outcome, b.balance}
