#!lua name=NAME

-- Takes one item from the stock, at most once per user within the TTL.
-- @key stock (string) number of items available
-- @key receipt (string) marks that this user has taken an item
-- @arg ttl (ms) time until the user may take another
-- @reply left (count) items remaining after this call
local function take(keys, args)
  local stock, receipt = keys[1], keys[2]
  if redis.call('EXISTS', receipt) == 1 then
    return redis.error_reply('TWICE you have one already')
  end
  if tonumber(redis.call('GET', stock) or 0) < 1 then
    return redis.error_reply('EMPTY none is left')
  end
  redis.call('SET', receipt, 1, 'PX', args[1])
  return redis.call('DECR', stock)
end

redis.register_function('NAME_take', take)
