-- The history of a balance: a ring of fields in the account's hash. entries counts them, and entry:<n modulo HISTORY> has the time, kind,
-- amount, resulting balance and id of entry n.
-- include: shared/args.lua
local HISTORY = 100

local function history_field(n)
  return 'entry:' .. int(n % HISTORY)
end

local function history_length(account)
  return tonumber(redis.call('HMGET', account, 'entries')[1]) or 0
end

local function add_history(account, now, kind, id, amount, balance)
  local n, entry = history_length(account), table.concat({int(now), kind, int(amount), int(balance), id}, ' ')
  redis.call('HSET', account, 'entries', int(n + 1), history_field(n), entry)
end
