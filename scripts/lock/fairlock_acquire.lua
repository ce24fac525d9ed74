#!lua
-- @name fairlock_acquire
-- @purpose Acquire a fair (FIFO) lock or join its queue. A waiter keeps its position by calling again within the heartbeat.
-- @key lock (string) fence and id of the holder
-- @key queue (zset) waiter to ticket
-- @key alive (zset) waiter to the end of its heartbeat
-- @key seq (string) counter for tickets and fences, no TTL: it must never decrease
-- @arg id (string) names the owner; the holder's id renews the lock
-- @arg ttl (ms) TTL of the lock
-- @arg heartbeat (ms) how long the queue position is kept without another call; 0 = do not queue
-- @reply held (bool) false: another owner holds it, or a waiter is ahead of the caller
-- @reply fence (integer) of the holder, 0 = not held
-- @reply position (count) in the queue, from 1; 0 = held, or not queued
-- @reply retry (ms) time to wait before retrying
-- @change A new duration applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(log N) with N waiters
-- @flags none
-- @auxiliary
-- @since 0.1.0
-- @example FCALL fairlock_acquire 4 fair:{gpu} fair:{gpu}:queue fair:{gpu}:alive fair:{gpu}:seq w1 10000 3000
-- include: shared/args.lua shared/clock.lua shared/expiry.lua lock/shared/mutex.lua lock/shared/fairlock.lua lock/shared/next_fence.lua

local lock, queue, alive, seq, id = KEYS[1], KEYS[2], KEYS[3], KEYS[4], ARGV[1]
local ttl, heartbeat = whole(ARGV[2], 1, MAX_MS), whole(ARGV[3], 0, MAX_MS)
local bad = needs_text(id, 'id') or needs_ms(ttl, 'ttl') or needs_heartbeat(heartbeat)
if bad then return bad end

local micros = now_us()
local now = math.floor(micros / 1000)
local owner, fence = holder(lock)
local waiting = is_waiting(queue, alive, id, now)
if owner == id then
  lengthen(lock, ttl)
  return {1, fence, 0, 0}
end
if not owner then
  local ahead, all = waiters_ahead(queue, alive, id, now)
  if all and #ahead == 0 then
    fence = next_fence(seq, micros)
    drop_dead(queue, alive, now)
    stop_waiting(queue, alive, id)
    redis.call('SET', lock, int(fence) .. ':' .. id, 'PX', int(ttl))
    protect(lock)
    return {1, fence, 0, 0}
  end
end
local left = owner and redis.call('PTTL', lock) + 1 or 1
if heartbeat == 0 then
  return {0, 0, 0, math.max(1, left)}
end
local ticket = not waiting and next_fence(seq, micros)
drop_dead(queue, alive, now)
local position = keep_waiting(queue, alive, id, ticket, now + heartbeat)
return {0, 0, position, waiter_pause(owner and left or heartbeat, heartbeat)} -- without an owner, the head's heartbeat bounds the wait
