#!lua flags=allow-oom
-- @name fairlock_release
-- @purpose Release a fair lock and notify the next waiter.
-- @key lock (string) fence and id of the holder
-- @key queue (zset) waiter to ticket
-- @key alive (zset) waiter to the end of its heartbeat
-- @key seq (string) counter for tickets and fences
-- @key [channel] (channel) receives the id of the next waiter
-- @arg id (string) names the owner
-- @reply outcome (1=released|0=taken|-1=absent) taken: another owner holds it; absent: it is not held
-- @complexity O(log N) with N waiters
-- @flags allow-oom
-- @auxiliary
-- @since 0.1.0
-- @example FCALL fairlock_release 4 fair:{gpu} fair:{gpu}:queue fair:{gpu}:alive fair:{gpu}:seq w1
-- include: shared/args.lua shared/clock.lua lock/shared/mutex.lua lock/shared/fairlock.lua

local lock, queue, alive, id = KEYS[1], KEYS[2], KEYS[3], ARGV[1]
local bad = needs_text(id, 'id')
if bad then return bad end

local owner = holder(lock)
if owner ~= id then
  return owner and 0 or -1
end
redis.call('ZCARD', queue) -- fails on a key of another type, before anything is written
drop_dead(queue, alive, now_ms())
redis.call('DEL', lock)
local head = redis.call('ZRANGE', queue, 0, 0)
if head[1] then
  wake(KEYS[5], head[1])
end
return 1
