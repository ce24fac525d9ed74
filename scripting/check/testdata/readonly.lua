#!lua name=readonly
local module = redis.register_module{} --> redis: redis.register_module
local T = module.type{name = 'series', fields = {'count'}}

module.command{syntax = 'S.GET key', flags = {'no-writes'}, callback = function(key)
  local v = T.open(key) or T.create(key) --> command: create writes
  v.count = 1 --> command: this assignment writes
  v:map(1):set('a', 'b') --> command: set writes
  local b = v:buffer(1)
  b:set_u8(0, 1) --> command: set_u8 writes
  b:array('f65'):sum() --> arguments: not 'f65'
  b:array('f64'):slice(1, 2):sort() --> command: sort writes
  redis.call('DEL', key) --> command: DEL writes
  local scratch = module.array('f64', 4):copy(b:array('f64'))
  scratch[1] = module.array('f65', 1)[1] --> arguments: not 'f65'
  module.buffer(8):set_u8(0, b:u8(0))
  return v:map(1):get('a')
end}

module.command{syntax = 'S.SET key', callback = function(key)
  T.create(key).count = 1
end}
