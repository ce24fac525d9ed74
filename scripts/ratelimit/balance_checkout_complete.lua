#!lua flags=allow-oom
-- @name balance_checkout_complete
-- @purpose Charge a delivered order and store its response, in one step. The first completion counts, also after its lease.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @key order (hash) the order's lease and response
-- @arg id (string) as in balance_checkout
-- @arg amount (count) as in balance_checkout
-- @arg token (string) as in balance_checkout
-- @arg fingerprint (string) as in balance_checkout
-- @arg status (string) such as the HTTP status
-- @arg body (string) the response
-- @arg [retention=86400000] (ms) how long the response is kept, and the charge can be refunded; at least a minute
-- @reply outcome (1=charged|2=late|0=repeat|-1=unknown) as in balance_settle; with unknown nothing is stored
-- @reply status (string) the order's stored status
-- @reply body (string) the order's stored response
-- @error CONFLICT the id was charged for another amount or fingerprint
-- @error OVERFLOW the debt would exceed 10^15
-- @change A finished order keeps its retention.
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @auxiliary
-- @since 0.9.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- @example FCALL balance_checkout 4 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs prepaid:{ann}:order:order-5 order-5 200 try-1 ab12 30000 900000
-- @example FCALL balance_checkout_complete 4 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs prepaid:{ann}:order:order-5 order-5 200 try-1 ab12 201 {}
-- include: shared/clock.lua ratelimit/shared/order.lua
local id, token, print, status, body = ARGV[1], ARGV[3], ARGV[4], ARGV[5], ARGV[6]
local amount, bad = parse_amount(ARGV[2], 1)
local retention, bad_retention = parse_retention(ARGV[7])
bad = bad or needs_hold_id(id) or needs_token(token) or bad_retention
if bad then return bad end

local order, b = read_order(KEYS[4]), open_balance(KEYS, id, now_ms(), SWEEP)
local price = price_of(order, print, amount)
if order.state == 'done' and not price then
  return redis.error_reply('CONFLICT the id was charged for another order')
elseif order.state == 'done' then
  return {settlement.repeated, order.status, order.body}
end
amount = price or amount
local outcome, failure = settle_balance(b, amount, retention, token)
if failure or outcome == settlement.unknown then
  return failure or {outcome, '', ''}
end
store_order(order, retention, 'state', 'done', 'print', print, 'amount', int(amount), 'token', token, 'status', status, 'body', body)
return {outcome, status, body}
