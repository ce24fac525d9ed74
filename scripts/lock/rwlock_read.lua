#!lua
-- @name rwlock_read
-- @purpose Acquire a shared read lock, unless a writer holds the lock or is waiting for it.
-- @key readers (zset) reader to deadline
-- @key writer (string) the writer's id
-- @key waiting (string) the id of the writer that waits
-- @arg id (string) names the reader; the same id again renews
-- @arg ttl (ms) TTL of this reader's lock
-- @reply held (bool) false: another writer holds the lock or is waiting. The writer itself can acquire it, to downgrade
-- @reply readers (count) the number of readers, 0 = not held
-- @reply retry (ms) time to wait before retrying
-- @change A new duration applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(log N) with N readers
-- @flags none
-- @auxiliary
-- @since 0.1.0
-- @example FCALL rwlock_read 3 rw:{doc}:readers rw:{doc}:writer rw:{doc}:waiting r1 10000
-- include: shared/args.lua shared/clock.lua lock/shared/rwlock.lua

local readers, writer, waiting, id, ttl = KEYS[1], KEYS[2], KEYS[3], ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs_text(id, 'id') or needs_ms(ttl, 'ttl')
if bad then return bad end

local now = now_ms()
local again = reading(readers, id, now)
local owner, booked = redis.call('GET', writer), redis.call('GET', waiting)
if owner and owner ~= id then
  return {0, 0, redis.call('PTTL', writer) + 1}
end
if booked and booked ~= id and not again and owner ~= id then
  return {0, 0, redis.call('PTTL', waiting) + 1}
end
return {1, add_reader(readers, id, now, ttl), 0}
