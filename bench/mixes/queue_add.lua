local queue = KEYS[1]
local id = redis.call('INCR', queue .. ':id')
redis.call('HSET', queue .. ':' .. id, 'name', 'mail', 'data', ARGV[1], 'opts', cjson.encode({attempts = 3, removeOnComplete = 1000}),
  'timestamp', redis.call('TIME')[1], 'delay', 0, 'priority', 0)
redis.call('LPUSH', queue .. ':wait', id)
redis.call('ZADD', queue .. ':marker', 0, '0')
redis.call('XADD', queue .. ':events', 'MAXLEN', '~', 10000, '*', 'event', 'waiting', 'jobId', id)
return id
