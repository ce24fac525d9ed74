#!lua name=m
local module = redis.register_module{} --> redis: register_module
module.comand{} --> undefined: a module has no 'comand'
module.command{syntax = 'A.B key n:int', callback = function() end} --> command: the type of n
module.command{syntax = 'A.C key', callback = function(key, n) return key .. n end} --> extra-arguments: parameter 'n'
module.command{syntax = 'PLAIN key', flags = {'no-writes'}, callback = function(key)
  redis.call('PLAIN', key)
  redis.call('DEL', key) --> command: no-writes
end}
module.command{syntax = 'A.D to:writekey', flags = {'fifo'}, callback = function(_) end} --> command: needs the flag 'blocking'
local T = module.type{name = 't', wake = function(value) value:wake_on(1) end} --> undefined: no method 'wake_on'
module.command{syntax = 'A.E key', flags = {'no-writes', 'blocking', 'fifo'}, callback = function(key)
  T.open(key):wake_at(1) --> command: no-writes
  T.open(key):vectors(1):remove('a') --> command: no-writes
end}
