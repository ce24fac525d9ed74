#!lua
-- @name balance_checkout
-- @purpose Begin an attempt to deliver an order, with its price on hold. A repeat of a finished order gets the stored response.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @key order (hash) the order's lease and response
-- @arg id (string) the order's id, which is also that of its hold and its charge
-- @arg amount (count) the price: 1 to 10^15. A repeat with a fingerprint keeps the first price
-- @arg token (string) a random token that names this attempt
-- @arg fingerprint (string) what is ordered, or a digest of that; it detects reuse of the id
-- @arg lease (ms) time after which another attempt may start; balance_checkout_extend renews it
-- @arg hold (ms) how long after the lease the price stays on hold, for a retry or a late completion
-- @reply state (started|in_flight|done|mismatch|insufficient) only started writes; mismatch: the id is another order's
-- @reply status (string) with done: the stored status
-- @reply body (string) with done: the stored response
-- @reply available (integer) the balance minus its holds
-- @reply backlog (count) expired holds that still count as held. If it is not 0, balance_reap makes more available
-- @error CONFLICT the id has a hold of another amount, which may have expired
-- @error SETTLED the id was charged, but not by a checkout
-- @change A new lease applies from this call on. An existing hold keeps its deadline if that is later.
-- @complexity O(log N) with N holds and records
-- @flags none
-- @auxiliary
-- @stamped
-- @since 0.9.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- @example FCALL balance_checkout 4 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs prepaid:{ann}:order:order-4 order-4 200 try-1 ab12 30000 900000
-- include: shared/clock.lua ratelimit/shared/order.lua
local id, token, print = ARGV[1], ARGV[3], ARGV[4]
local amount, bad = parse_amount(ARGV[2], 1)
local lease, hold, bad_time = parse_order_times(ARGV[5], ARGV[6])
bad = bad or needs_hold_id(id) or needs_token(token) or bad_time
if bad then return bad end

local order, b = read_order(KEYS[4]), open_balance(KEYS, id, now_ms(), SWEEP)
local backlog = balance_backlog(b)
local function reply(state, status, body)
  return {state, status or '', body or '', b.balance - b.held, backlog}
end
amount = price_of(order, print, amount)
if not amount then
  return reply('mismatch')
elseif order.state == 'done' then
  return reply('done', order.status, order.body)
elseif has_aborted(order, token) or order.state and order.token ~= token and order.lease > b.now then
  return reply('in_flight')
end
bad = hold_error(b, amount)
if bad then return bad end
if not is_covered(b, amount) then
  return reply('insufficient')
end

hold_balance(b, amount, hold, holder_of(token))
store_order(order, hold + EXPIRED_RETENTION, 'state', 'started', 'print', print, 'amount', int(amount), 'token', token,
  'lease', int(b.now + lease))
return reply('started')
