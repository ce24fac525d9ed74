#!lua name=timer
local DELAY = 3600000
local LIMITS = {refund = 50, unused = 1}

local remind
remind = redis.register_timer{name = 'remind', retries = 2, callback = function(e)
  redis.call('INCRBY', 'reminded', 1)
  if redis.call('HINCRBY', 'reminders', e.key, 1) < 3 then remind.after(e.key, DELAY) end
end}

local tick
tick = redis.register_timer{name = 'tick', callback = function(e)
  local n = redis.call('INCR', 'ticks')
  redis.call('PUBLISH', 'ticks', e.args[1])
  if n % 3 > 0 then tick.after(e.key, 40, e.args[1]) end
end}

redis.register_function('take', function(keys, args)
  remind.after(keys[1], DELAY, 'please pay')
  tick.after(keys[1], 25, args[1])
  return redis.call('DECRBY', keys[1], args[1])
end)

redis.register_function('pay', function(keys)
  remind.cancel(keys[1])
  return redis.call('GET', 'ticks')
end)

redis.register_function('refund', function(keys)
  return redis.call('INCRBY', keys[1], LIMITS.refund)
end)
