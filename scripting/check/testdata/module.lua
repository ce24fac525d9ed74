#!lua name=m
local module = redis.register_module{} --> redis: register_module
module.comand{} --> undefined: a module has no 'comand'
module.command{syntax = 'A.B key n:int', callback = function() end} --> command: the type of n
module.command{syntax = 'A.C key', callback = function(key, n) return key .. n end} --> arguments: parameter 'n'
module.command{syntax = 'PLAIN key', flags = {'no-writes'}, callback = function(key)
  redis.call('PLAIN', key)
  redis.call('DEL', key) --> command: no-writes
end}
