#!lua name=trigger
redis.register_trigger{name = 'floor', prefix = 'stock:', on = {'create', 'update'}, callback = function(e)
  if tonumber(e:new()) < -12 then return redis.error_reply('EMPTY there is none left') end
  redis.call('SET', 'last', e.key)
  redis.call('PUBLISH', 'stock', e:new())
end}

redis.register_trigger{name = 'lapsed', prefix = 'hold:', on = {'expire'}, callback = function(e)
  redis.call('INCRBY', 'lapsed', 1)
end}

redis.register_function('take', function(keys, args)
  return redis.call('DECRBY', keys[1], args[1])
end)

redis.register_function('pay', function() return redis.call('GET', 'last') end)
