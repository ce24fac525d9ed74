#!lua name=module
local module = redis.register_module{name = 'lease'}

local Lease = module.type{name = 'lease', wake = function(lease)
  lease:map(1):set('state', 'over')
end}

module.command{syntax = 'LEASE.ADD key', callback = function(key)
  local lease = Lease.open(key) or Lease.create(key)
  local state = lease:map(1):get('state')
  lease:map(1):set('state', 'held')
  lease:wake_at(module.now() + 120)
  return state
end}

redis.register_function('take', function(keys, args)
  return {redis.call('LEASE.ADD', 'lease:' .. keys[1]) or 'new', redis.call('DECRBY', keys[1], args[1])}
end)

redis.register_function('pay', function() return 1 end)
