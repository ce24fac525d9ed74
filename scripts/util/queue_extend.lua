#!lua flags=allow-oom
-- @name queue_extend
-- @purpose Renew the lease of a running job.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @arg id (string) the job's id
-- @arg try (count) the lease from queue_lease, or the try from queue_claim
-- @arg lease (ms) new time until it is redelivered; never shortens the current lease
-- @reply extended (bool) false: the lease was lost
-- @reply ttl (ms) of the lease, 0 = lost
-- @change A new lease applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(log N) with N jobs
-- @flags allow-oom
-- @idempotent
-- @since 0.1.0
-- @example FCALL queue_extend 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead job-1 1 30000
-- include: util/shared/queue.lua

local id, try, lease = ARGV[1], whole(ARGV[2], 1, MAX_INT), whole(ARGV[3], 1, MAX_MS)
local bad = needs_text(id, 'id') or needs_try(try) or needs_ms(lease, 'lease')
if bad then return bad end

local q, now = open_queue(KEYS), now_ms()
if not holds(q, id, try) then
  return {0, 0}
end
redis.call('ZADD', q.leased, 'GT', int(now + lease), id)
return {1, redis.call('ZSCORE', q.leased, id) - now}
