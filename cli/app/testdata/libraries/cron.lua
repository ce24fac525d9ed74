#!lua name=cron
redis.register_cron{name = 'reset', schedule = '0 3 * * *', timezone = 'Europe/Berlin', key = 'sum', callback = function(e)
  redis.call('SET', e.key, 0)
end}

redis.register_cron{name = 'sample', every = 100, callback = function(e)
  redis.call('RPUSH', 'samples', redis.call('GET', 'stock:1') or 'none')
end}

redis.register_function('take', function(keys, args)
  return redis.call('DECRBY', keys[1], args[1])
end)

redis.register_function('pay', function() return redis.call('LLEN', 'samples') end)
