#!lua
-- @name rlock_acquire
-- @purpose Acquire a reentrant lock. Its owner can acquire it again, and must release it once per acquisition.
-- @key lock (hash) owner and count
-- @key [channel] (channel) unused; a placeholder before the latch key
-- @key [latch] (string) one per owner: stores the last reply, so that a retried request counts once
-- @arg owner (string) names the owner
-- @arg ttl (ms) TTL of the lock; a later call never shortens it
-- @arg [request] (string) id of this request, with a latch
-- @arg [latch_ttl] (ms) with a latch: how long the reply is stored
-- @reply held (bool) false: another owner holds it
-- @reply count (count) the owner's hold count
-- @reply ttl (ms) of the lock, also if another owner holds it
-- @change A new duration applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL rlock_acquire 3 rlock:{job} rlock:{job}:free rlock:{job}:latch:w1 w1 10000 req-1 60000
-- include: shared/args.lua lock/shared/mutex.lua lock/shared/latch.lua

local lock, latch, owner, ttl = KEYS[1], KEYS[3], ARGV[1], whole(ARGV[2], 1, MAX_MS)
local request, latch_ttl = ARGV[3], whole(ARGV[4], 1, MAX_MS)
local bad = needs_text(owner, 'owner') or needs_ms(ttl, 'ttl')
  or needs_latch(latch, request, latch_ttl)
if bad then return bad end

local known = latched(latch, request)
local state = redis.call('HMGET', lock, 'owner', 'count')
if state[1] and state[1] ~= owner then
  return {0, 0, redis.call('PTTL', lock)}
end
if known and state[1] then
  return {1, known, redis.call('PTTL', lock)}
end
local count = (tonumber(state[2]) or 0) + 1
redis.call('HSET', lock, 'owner', owner, 'count', int(count))
local left = lengthen(lock, ttl)
keep(latch, request, count, latch_ttl)
return {1, count, left}
