#!lua name=owner

-- @key stock=stock:<item> (string)
-- @arg amount (count)
-- @arg item (string)
-- @arg tenant (caller)
redis.register_function{function_name = 'take', flags = {'run-as-owner'}, callback = function(keys, args)
  redis.call('RPUSH', 'audit', redis.caller())
  return redis.call('DECRBY', keys[1], args[1])
end}

redis.register_function{function_name = 'pay', flags = {'no-writes'}, callback = function() return redis.call('LINDEX', 'audit', -1) end}
