-- Gives a lock a new TTL if the caller still holds it.
-- Move up to the function lock_extend to tell an expired lock from one that another caller has taken.
-- @key lock (string)
-- @arg token (string) the token that took the lock
-- @arg ttl (ms)
-- @reply held (bool)
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2]) -- unlike PEXPIRE, it refuses a TTL of 0
return 1
