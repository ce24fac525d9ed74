#!lua
-- @name lock_acquire
-- @purpose Acquire a mutex, or renew it if the same token already holds it.
-- @key lock (string) holds the owner's token
-- @key [fence] (string) the latest fence, no TTL: it must never decrease
-- @arg token (string) names the owner: at least 128 random bits, made by the client
-- @arg ttl (ms) TTL of the lock, 1 to 315360000000
-- @reply held (bool) false: another owner holds it
-- @reply fence (integer) above all earlier ones, at least the time in microseconds; 0 = not held, or no fence key
-- @reply ttl (ms) of the lock, also if another owner holds it; -1 = a key without TTL, which is never taken over
-- @change A new duration applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(1)
-- @flags none
-- @auxiliary
-- @since 0.1.0
-- @example FCALL lock_acquire 2 lock:{report} lock:{report}:fence 5f0c1e 10000
-- include: shared/args.lua lock/shared/mutex.lua lock/shared/next_fence.lua

local lock, fence, token, ttl = KEYS[1], KEYS[2], ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs_text(token, 'token') or needs_ms(ttl, 'ttl')
if bad then return bad end

local owner = redis.call('GET', lock)
if owner == token then
  local current = fence and held_fence(fence) or 0
  return {1, current, lengthen(lock, ttl)}
end
if owner then
  return {0, 0, redis.call('PTTL', lock)}
end
local number = fence and next_fence(fence, now_us()) or 0
redis.call('SET', lock, token, 'PX', int(ttl))
protect(lock)
return {1, number, ttl}
