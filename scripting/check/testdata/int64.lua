#!lua name=counters
local int64 = redis.int64 --> redis: redis.int64
local limit = int64.new('9000000000000000000')
redis.register_function('add', function(keys)
  int64.call('INCRBY', keys[1]) --> command: wrong number of arguments
  int64.bandd(1, 2) --> undefined: redis.int64.band
  int64.new() --> arguments: redis.int64.new takes
  return int64.call('INCR', keys[1]) < limit
end)
