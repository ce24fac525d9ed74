#!lua
-- @name balance_reserve
-- @purpose Hold an amount of a prepaid balance, until balance_settle, balance_cancel or expiry.
-- @key account (hash) the balance, the amount on hold and the top-ups; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg id (string) the hold's id; a repeat holds nothing more, and extends the hold
-- @arg amount (count) 1 to 10^15
-- @arg hold (ms) time until the hold expires
-- @reply held (bool) false: too little is available, and nothing was written
-- @reply available (integer) the balance minus its holds
-- @reply backlog (count) expired holds that still count as held. If it is not 0, balance_reap makes more available
-- @error CONFLICT the id has a hold of another amount, which may have expired
-- @error SETTLED the id has been charged
-- @change An existing hold keeps its deadline if that is later.
-- @complexity O(log N) with N holds and records
-- @flags none
-- @since 0.8.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- @example FCALL balance_reserve 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-1 800 60000
-- include: shared/clock.lua ratelimit/shared/balance.lua

local id, hold = ARGV[1], whole(ARGV[3], 1, MAX_MS)
local amount, bad = parse_amount(ARGV[2], 1)
bad = bad or needs_hold_id(id) or needs_ms(hold, 'hold')
if bad then return bad end

local b = open_balance(KEYS, id, now_ms(), SWEEP)
if b.state == 'settled' then
  return redis.error_reply('SETTLED the id has been charged ' .. int(b.amount))
elseif b.state and b.amount ~= amount then
  return amount_conflict('reserved', b.amount, amount)
end
local backlog = balance_backlog(b)
if b.state ~= 'held' then
  if b.balance - b.held < amount then
    return {0, b.balance - b.held, backlog}
  end
  b.held = b.held + amount
end
sweep_holds(b)
put_hold(b, amount, hold)
store_balance(b)
return {1, b.balance - b.held, backlog}
