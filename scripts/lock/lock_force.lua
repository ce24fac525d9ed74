#!lua
-- @name lock_force
-- @purpose Acquire a mutex even if another owner holds it. Only the fencing token stops the previous owner's writes.
-- @key lock (string) the lock
-- @key fence (string) the latest fence, no TTL
-- @key [channel] (channel) receives the lock's name
-- @arg token (string) names the new owner
-- @arg ttl (ms) TTL of the lock
-- @reply fence (integer) of the new owner
-- @reply previous (string) owner; "" when it was free, or already the caller's
-- @change A new duration applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL lock_force 2 lock:{report} lock:{report}:fence 77aa01 10000
-- include: shared/args.lua lock/shared/mutex.lua lock/shared/next_fence.lua

local lock, fence, token, ttl = KEYS[1], KEYS[2], ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs_text(token, 'token') or needs_ms(ttl, 'ttl')
if bad then return bad end

local owner = redis.call('GET', lock)
if owner == token then
  local current = held_fence(fence)
  lengthen(lock, ttl)
  return {current, ''}
end
local number = next_fence(fence, now_us())
redis.call('SET', lock, token, 'PX', int(ttl))
protect(lock)
wake(KEYS[3], lock)
return {number, owner or ''}
