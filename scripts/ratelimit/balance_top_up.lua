#!lua
-- @name balance_top_up
-- @purpose Add a payment to a prepaid balance, once for each id.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @arg id (string) the payment's id, which is never forgotten
-- @arg amount (count) 1 to 10^15
-- @reply applied (bool) false: a repeat, which added nothing
-- @reply balance (integer) top-ups minus charges
-- @error CONFLICT the id was used with another amount
-- @error OVERFLOW the balance would exceed 10^15
-- @complexity O(1)
-- @flags none
-- @since 0.8.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- include: shared/clock.lua ratelimit/shared/balance.lua

local account, id = KEYS[1], ARGV[1]
local amount, bad = parse_amount(ARGV[2], 1)
bad = bad or needs_text(id, 'id')
if bad then return bad end

local stored = redis.call('HMGET', account, 'balance', 'topup:' .. id)
local balance, earlier = tonumber(stored[1]) or 0, tonumber(stored[2])
if earlier then
  return earlier == amount and {0, balance} or amount_conflict('topped up', earlier, amount)
elseif balance + amount > MAX_AMOUNT then
  return redis.error_reply('OVERFLOW the balance would exceed 1000000000000000')
end
add_history(account, now_ms(), 'top_up', id, amount, balance + amount)
redis.call('HSET', account, 'balance', int(balance + amount), 'topup:' .. id, int(amount))
protect(account)
return {1, balance + amount}
