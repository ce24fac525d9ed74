-- A prepaid balance: top-ups minus charges, with holds. The account's hash has the fields balance, held (the sum of the holds that
-- are not swept), topup:<id> and those of the history. No key has a TTL, so that Redis's volatile policies leave them alone too.
-- include: shared/args.lua shared/protect.lua ratelimit/shared/holds.lua ratelimit/shared/history.lua

local MAX_AMOUNT = 1000000000000000 -- of an amount, a balance and a debt: every sum of them is exact in a double

-- parse_amount takes only digits, because tonumber would round a small fraction away. It returns an error reply for anything else.
local function parse_amount(s, min)
  local amount = string.find(s, '^%d+$') and whole(s, min, MAX_AMOUNT)
  if not amount then
    return nil, needs(false, 'amount must be a whole number from ' .. min .. ' to 1000000000000000')
  end
  return amount
end

local function parse_retention(s)
  local retention = whole(s or 86400000, 60000, MAX_MS)
  return retention, needs(retention, 'retention must be a whole number of milliseconds from 60000 to 315360000000')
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

-- hold_error returns the error reply if b.id cannot hold that amount, however much is available.
local function hold_error(b, amount)
  if b.state == 'settled' then
    return redis.error_reply('SETTLED the id has been charged ' .. int(b.amount))
  elseif (b.state == 'held' or b.state == 'expired') and b.amount ~= amount then
    return amount_conflict('reserved', b.amount, amount)
  end
end

local function is_covered(b, amount)
  return b.state == 'held' or b.balance - b.held >= amount
end

-- hold_balance makes or extends the hold of b.id.
local function hold_balance(b, amount, duration, holder)
  b.held = b.held + (b.state == 'held' and 0 or amount)
  sweep_holds(b)
  put_hold(b, amount, duration, holder)
  store_balance(b)
end

-- cancel_balance is cancel_hold.
local function cancel_balance(b, token)
  local freed = cancel_hold(b, token)
  if freed then
    b.held = b.held - freed
    store_balance(b)
  end
  return freed
end

-- charge_balance ends the hold of b.id, if it has one, with a charge.
local function charge_balance(b, amount, retention)
  sweep_holds(b)
  b.balance, b.held = b.balance - amount, b.held - record_hold(b, 'settled', amount, retention)
  add_history(b.account, b.now, 'charge', b.id, amount, b.balance)
  store_balance(b)
end

-- settle_balance charges the hold of b.id once. It returns the outcome, or nil and an error reply.
local function settle_balance(b, amount, retention, token)
  local outcome = settlement_of(b, amount, token)
  if outcome == settlement.conflict then
    return nil, amount_conflict('settled', b.amount, amount)
  elseif outcome > 0 and b.balance - amount < -MAX_AMOUNT then
    return nil, redis.error_reply('OVERFLOW the debt would exceed 1000000000000000')
  elseif outcome > 0 then
    charge_balance(b, amount, retention)
  end
  return outcome
end
