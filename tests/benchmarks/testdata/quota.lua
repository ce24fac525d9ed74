-- A fixed window: counts a request, and replies the count and the time that is left.
local counter, cost, window = KEYS[1], ARGV[1], ARGV[2]
local used = redis.call('INCRBY', counter, cost)
redis.call('PEXPIRE', counter, window, 'NX')
return {used, redis.call('PTTL', counter)}
