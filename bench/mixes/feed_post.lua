redis.call('LPUSH', KEYS[1], ARGV[1])
redis.call('LTRIM', KEYS[1], 0, 99)
return redis.call('ZINCRBY', KEYS[2], 1, KEYS[1])
