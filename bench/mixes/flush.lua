redis.call('FLUSHDB')
