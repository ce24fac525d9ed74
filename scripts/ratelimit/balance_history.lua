#!lua flags=no-writes
-- @name balance_history
-- @purpose List the latest top-ups, charges and refunds of a prepaid balance, newest first. It keeps 100.
-- @key account (hash) the balance, the amount on hold, the top-ups and the history; no TTL
-- @reply entries[].kind (top_up|charge|refund)
-- @reply entries[].id (string) of the top-up or the charge; a refund has that of its charge
-- @reply entries[].amount (count)
-- @reply entries[].balance (integer) after it
-- @reply entries[].at (integer) its time in Unix ms
-- @complexity O(1)
-- @flags no-writes
-- @since 0.9.0
-- @example FCALL balance_top_up 1 prepaid:{ann} payment-1 5000
-- @example FCALL_RO balance_history 1 prepaid:{ann}
-- include: ratelimit/shared/history.lua
local length, fields, reply = history_length(KEYS[1]), {}, {}
for n = length - 1, math.max(0, length - HISTORY), -1 do
  fields[#fields + 1] = history_field(n)
end
for _, entry in ipairs(length > 0 and redis.call('HMGET', KEYS[1], unpack(fields)) or {}) do
  local at, kind, amount, balance, id = string.match(entry, '^(%d+) (%S+) (%d+) (%S+) (.*)$')
  for _, value in ipairs({kind, id, tonumber(amount), tonumber(balance), tonumber(at)}) do
    reply[#reply + 1] = value
  end
end
return reply
