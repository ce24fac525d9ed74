#!lua flags=allow-oom
-- @name balance_refund
-- @purpose Give a charge, or a part of it, back to a prepaid balance. The refunds of a charge never exceed it.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @key holds (zset) hold id to deadline, and records of ended holds; no TTL
-- @key costs (hash) hold id to amount, and those records; no TTL
-- @arg charge (string) the id of a charge, settlement or checkout
-- @arg [amount] (count) 1 to 10^15; without it, all that is not yet refunded
-- @arg [id] (string) with amount: the id of this part, which counts once for the charge
-- @reply outcome (1=refunded|0=repeat|-1=unknown) repeat: it was refunded before; unknown: no such charge within its retention
-- @reply refunded (count) the sum of the charge's refunds
-- @reply balance (integer) top-ups minus charges, plus refunds
-- @error CONFLICT the amount exceeds what is left of the charge, or the id was used with another amount
-- @error OVERFLOW the balance would exceed 10^15
-- @complexity O(log N) with N holds and records
-- @flags allow-oom
-- @stamped
-- @since 0.9.0
-- @example FCALL balance_refund 3 prepaid:{ann} prepaid:{ann}:holds prepaid:{ann}:costs order-3 100 ticket-9
-- include: shared/clock.lua ratelimit/shared/balance.lua
local charge, part, amount = ARGV[1], ARGV[2] and ARGV[3], nil
local bad = needs_hold_id(charge)
if not bad and ARGV[2] then
  amount, bad = parse_amount(ARGV[2], 1)
  bad = bad or needs_text(part, 'id')
end
if bad then return bad end

local b = open_balance(KEYS, charge, now_ms(), SWEEP)
if b.state ~= 'settled' then
  return {-1, 0, b.balance}
end

-- The records of refunds have the score of the charge's, so they are forgotten with it. No hold's record has such a name.
local function refunded(name)
  local _, sum = parse_record(b, name, redis.call('HGET', b.costs, name))
  return sum
end
local total_name, part_name = RECORD .. RECORD .. charge, part and RECORD .. RECORD .. RECORD .. #charge .. ':' .. charge .. part
local total, earlier = refunded(total_name) or 0, part and refunded(part_name)
amount = amount or b.amount - total
if earlier and earlier ~= amount then
  return amount_conflict('refunded', earlier, amount)
elseif earlier or amount == 0 then
  return {0, total, b.balance}
elseif total + amount > b.amount then
  return redis.error_reply('CONFLICT only ' .. int(b.amount - total) .. ' of the charge is left to refund')
elseif b.balance + amount > MAX_AMOUNT then
  return redis.error_reply('OVERFLOW the balance would exceed 1000000000000000')
end

sweep_holds(b)
put_entry(b, total_name, b.score, 'refunded ' .. int(total + amount))
if part then
  put_entry(b, part_name, b.score, 'refunded ' .. int(amount))
end
b.balance = b.balance + amount
add_history(b.account, b.now, 'refund', charge, amount, b.balance)
store_balance(b)
return {1, total + amount, b.balance}
