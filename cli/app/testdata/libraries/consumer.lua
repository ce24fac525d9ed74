#!lua name=consumer
redis.register_consumer{name = 'sum', prefix = 'sales', max_lag = 5000, retries = 0, callback = function(e)
  if e.fields.cents == '13' then error('unlucky') end
  redis.call('INCRBY', 'sum', e.fields.cents)
end}

redis.register_function('take', function(keys, args)
  return redis.call('DECRBY', keys[1], args[1])
end)

redis.register_function('pay', function() return redis.call('GET', 'sum') end)
