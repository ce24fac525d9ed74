-- Stores a loaded value, unless it was invalidated while it loaded.
-- After a miss, take the lease with SET lease token NX PX ms, load the value, and call this. To invalidate, DEL both keys.
-- Move up to the functions cache_get_or_lease and cache_fill to serve stale values while one caller loads.
-- @key entry (string)
-- @key lease (string) it needs the entry's hash tag in a cluster
-- @arg token (string) the token that took the lease
-- @arg value (string)
-- @arg ttl (ms)
-- @reply stored (bool)
if redis.call('GET', KEYS[2]) ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3])
return redis.call('DEL', KEYS[2])
