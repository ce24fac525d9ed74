-- Releases a lock if the caller still holds it.
-- Move up to the function lock_release to wake waiting callers, so that they need not poll.
-- @key lock (string)
-- @arg token (string) the token that took the lock
-- @reply released (bool)
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('DEL', KEYS[1])
