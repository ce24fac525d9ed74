#!lua flags=no-writes
-- @name lock_inspect
-- @purpose Read a mutex's owner, TTL and latest fencing token.
-- @key lock (string) the lock
-- @key [fence] (string) the fence counter
-- @reply held (bool) true: the lock is held
-- @reply owner (string) "" when free
-- @reply ttl (ms) -1 = without TTL, 0 when free
-- @reply fence (integer) 0 = none
-- @complexity O(1)
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO lock_inspect 2 lock:{report} lock:{report}:fence
-- include: shared/args.lua


local fence = KEYS[2] and tonumber(redis.call('GET', KEYS[2])) or 0
local owner = redis.call('GET', KEYS[1])
if not owner then
  return {0, '', 0, fence}
end
return {1, owner, redis.call('PTTL', KEYS[1]), fence}
