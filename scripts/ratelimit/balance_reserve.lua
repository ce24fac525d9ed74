#!lua
-- @name balance_reserve
-- @purpose Hold an amount of a prepaid balance, until balance_settle, balance_cancel or expiry.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg id (string) the hold's id; a repeat holds nothing more, and extends the hold
-- @arg amount (count) 1 to 10^15
-- @arg hold (ms) time until the hold expires
-- @arg [token] (string) names this attempt, if several may share the id
-- @reply held (bool) false: too little is available, and nothing was written
-- @reply available (integer) the balance minus its holds
-- @reply backlog (count) expired holds that still count as held. If it is not 0, balance_reap makes more available
-- @error CONFLICT the id has a hold of another amount, which may have expired
-- @error SETTLED the id has been charged
-- @change An existing hold keeps its deadline if that is later.
-- @complexity O(log N) with N holds and records
-- @flags none
-- @auxiliary
-- @since 0.8.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- @example FCALL balance_reserve 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-1 800 60000
-- include: shared/clock.lua ratelimit/shared/balance.lua

local id, hold, token = ARGV[1], whole(ARGV[3], 1, MAX_MS), ARGV[4]
local amount, bad = parse_amount(ARGV[2], 1)
bad = bad or needs_hold_id(id) or needs_ms(hold, 'hold') or needs_token(token)
if bad then return bad end

local b = open_balance(KEYS, id, now_ms(), SWEEP)
bad = hold_error(b, amount)
if bad then return bad end

local covered, backlog = is_covered(b, amount), balance_backlog(b)
if covered then
  hold_balance(b, amount, hold, holder_of(token))
end
return {covered and 1 or 0, b.balance - b.held, backlog}
