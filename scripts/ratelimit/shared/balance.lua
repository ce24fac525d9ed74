-- A prepaid balance: top-ups minus charges, with holds. The account's hash has the fields balance, held (the sum of the holds that
-- are not swept) and topup:<id>. No key has a TTL, so that Redis's volatile policies leave them alone too.
-- include: shared/args.lua shared/protect.lua ratelimit/shared/holds.lua

local MAX_AMOUNT = 1000000000000000 -- of an amount, a balance and a debt: every sum of them is exact in a double

-- parse_amount takes only digits, because tonumber would round a small fraction away. It returns an error reply for anything else.
local function parse_amount(s, min)
  local amount = string.find(s, '^%d+$') and whole(s, min, MAX_AMOUNT)
  if not amount then
    return nil, needs(false, 'amount must be a whole number from ' .. min .. ' to 1000000000000000')
  end
  return amount
end

local function amount_conflict(verb, earlier, amount)
  return redis.error_reply('CONFLICT the id was ' .. verb .. ' with ' .. int(earlier) .. ', not ' .. int(amount))
end

-- open_balance returns the holds, with the balance, and what is held once the due holds are swept.
local function open_balance(keys, id, now, limit)
  local stored = redis.call('HMGET', keys[1], 'balance', 'held')
  local b = read_holds(keys, id, now, limit)
  b.account, b.balance, b.held = keys[1], tonumber(stored[1]) or 0, tonumber(stored[2]) or 0
  for _, hold in ipairs(b.due) do
    b.held = b.held - hold.amount
  end
  return b
end

-- balance_backlog counts the expired holds beyond those that are due. It must precede the sweep.
local function balance_backlog(b)
  return #b.due < b.limit and 0 or redis.call('ZCOUNT', b.holds, '-inf', int(b.now)) - #b.due
end

-- reapable counts the expired holds and the old records.
local function reapable(b)
  return redis.call('ZCOUNT', b.holds, '-inf', int(b.now)) + redis.call('ZCOUNT', b.holds, int(RECORD_SCORE), int(RECORD_SCORE + b.now))
end

local function store_balance(b)
  redis.call('HSET', b.account, 'balance', int(b.balance), 'held', int(b.held))
  protect(b.account)
  protect(b.holds)
  protect(b.costs)
end
