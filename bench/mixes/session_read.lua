redis.call('EXPIRE', KEYS[1], 3600)
return redis.call('HGETALL', KEYS[1])
