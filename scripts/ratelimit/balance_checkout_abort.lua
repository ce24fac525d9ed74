#!lua flags=allow-oom
-- @name balance_checkout_abort
-- @purpose End an attempt that has delivered nothing. The order can be retried at once, and its hold stays only for other attempts.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @key order (hash) the order's lease and response
-- @arg id (string) as in balance_checkout
-- @arg token (string) as in balance_checkout
-- @reply given_up (bool) also true on a repeat; false: the order is done
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @idempotent
-- @since 0.9.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- @example FCALL balance_checkout 4 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs prepaid:{ann}:order:order-6 order-6 200 try-1 ab12 30000 900000
-- @example FCALL balance_checkout_abort 4 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs prepaid:{ann}:order:order-6 order-6 try-1
-- include: shared/clock.lua ratelimit/shared/order.lua
local ABORTED_MS = 60000 -- how long the attempt is remembered, if the order has no other attempt
local id, token = ARGV[1], ARGV[2]
local bad = needs_hold_id(id) or needs_token(token)
if bad then return bad end

local order, b = read_order(KEYS[4]), open_balance(KEYS, id, now_ms(), SWEEP)
if order.state == 'done' then
  return 0
elseif has_aborted(order, token) then
  return 1
end
local aborted = with_note(0, holder_of(token), unpack(order.aborted, 1, math.min(#order.aborted, MAX_HOLDERS - 1)))
local freed = cancel_balance(b, token) or 0
if not order.state or order.token == token and freed > 0 and #b.holders == 1 then
  redis.call('HDEL', order.key, 'state')
  store_order(order, ABORTED_MS, 'aborted', aborted)
elseif order.token == token then
  redis.call('HSET', order.key, 'aborted', aborted, 'token', '', 'lease', 0)
else
  redis.call('HSET', order.key, 'aborted', aborted)
end
return 1
