#!lua flags=allow-oom
-- @name sem_release
-- @purpose Release the caller's semaphore permits or its place in the queue, and wake the next waiters.
-- @key holders (zset) holder to deadline
-- @key [weights] (hash) required if it was passed to sem_acquire
-- @key [queue] (zset) waiter to ticket; needs alive and wants
-- @key [alive] (zset) waiter to the end of its heartbeat
-- @key [wants] (hash) waiter to weight
-- @key [wake] (stream) gets the ids of the waiters whose turn has come, and so does the shard channel of that name
-- @arg id (string) names the holder or waiter
-- @reply outcome (1=released|-1=lost) lost: the permits expired or were already released, or the caller only waited
-- @complexity O(log N) with N holders, plus up to 100 waiters
-- @flags allow-oom
-- @auxiliary
-- @since 0.1.0
-- @example FCALL sem_release 6 sem:{db} sem:{db}:weights sem:{db}:queue sem:{db}:alive sem:{db}:wants sem:{db}:wake w1
-- include: shared/args.lua shared/clock.lua lock/shared/semaphore.lua

local s, id = open_semaphore(KEYS), ARGV[1]
local bad = needs_text(id, 'id') or needs_waiter_keys(s)
if bad then return bad end

local now, contended = now_ms(), has_waiters(s)
local held = tonumber(redis.call('ZSCORE', s.holders, id) or 0) > now
local weight = s.weights and tonumber(redis.call('HGET', s.weights, id)) or 0
if held then
  redis.call('ZREM', s.holders, id)
  if s.weights then
    redis.call('HDEL', s.weights, id)
    redis.call('HINCRBY', s.weights, '', int(-weight))
  end
end
if contended and (held or redis.call('ZSCORE', s.queue, id)) then
  leave_waiters(s, id, now)
  if s.wake then
    wake_waiters(s, now)
  end
end
return held and 1 or -1
