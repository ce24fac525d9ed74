#!lua flags=allow-oom
-- @name balance_checkout_extend
-- @purpose Renew the lease and the hold of an attempt at an order, unless another attempt has started.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @key order (hash) the order's lease and response
-- @arg id (string) as in balance_checkout
-- @arg token (string) as in balance_checkout
-- @arg lease (ms) the new lease, counted from now
-- @arg hold (ms) as in balance_checkout
-- @reply held (bool) false: the attempt has ended, or another has started
-- @change As in balance_checkout.
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @idempotent
-- @since 0.9.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- @example FCALL balance_checkout 4 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs prepaid:{ann}:order:order-4 order-4 200 try-1 ab12 30000 900000
-- @example FCALL balance_checkout_extend 4 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs prepaid:{ann}:order:order-4 order-4 try-1 30000 900000
-- include: shared/clock.lua ratelimit/shared/order.lua
local id, token = ARGV[1], ARGV[2]
local lease, hold, bad = parse_order_times(ARGV[3], ARGV[4])
bad = bad or needs_hold_id(id) or needs_token(token)
if bad then return bad end

local order, b = read_order(KEYS[4]), open_balance(KEYS, id, now_ms(), SWEEP)
if order.state ~= 'started' or order.token ~= token then
  return 0
end
if b.state == 'held' then
  hold_balance(b, b.amount, hold)
end
store_order(order, hold + EXPIRED_RETENTION, 'lease', int(b.now + lease))
return 1
