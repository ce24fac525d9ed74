#!lua flags=allow-oom
-- @name rlock_extend
-- @purpose Renew a reentrant lock if the caller still holds it.
-- @key lock (hash) the lock
-- @arg owner (string) names the owner
-- @arg ttl (ms) new time to live; never shortens the current one
-- @reply outcome (1=extended|0=taken|-1=absent) taken: another owner holds it; absent: it is not held
-- @reply ttl (ms) new time to live, 0 = lost
-- @change A new duration applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(1)
-- @flags allow-oom
-- @idempotent
-- @since 0.1.0
-- @example FCALL rlock_extend 1 rlock:{job} w1 10000
-- include: shared/args.lua lock/shared/mutex.lua

local lock, owner, ttl = KEYS[1], ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs_text(owner, 'owner') or needs_ms(ttl, 'ttl')
if bad then return bad end

local holder = redis.call('HGET', lock, 'owner')
if holder ~= owner then
  return {holder and 0 or -1, 0}
end
return {1, lengthen(lock, ttl)}
