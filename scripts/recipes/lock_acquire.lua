-- Takes a lock if it is free. A retry with the same token succeeds again.
-- Move up to the function lock_acquire for fencing tokens and the time left to wait.
-- @key lock (string)
-- @arg token (string) a random value that only this caller knows
-- @arg ttl (ms)
-- @reply held (bool)
if redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) then return 1 end
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('PEXPIRE', KEYS[1], ARGV[2])
