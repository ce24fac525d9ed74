#!lua flags=allow-oom
-- @name queue_retry
-- @purpose Requeue one dead job with more tries.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @key [wake] (stream) gets an entry that wakes idle workers
-- @arg id (string) the job's id
-- @arg tries (count) how often it is tried again, 1 to 1000
-- @reply requeued (bool) false: no dead job has this id
-- @complexity O(log N) with N jobs
-- @flags allow-oom
-- @since 0.4.0
-- @example FCALL queue_retry 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead job-1 5
-- include: util/shared/queue.lua

local id, more = ARGV[1], whole(ARGV[2], 1, 1000)
local bad = needs_text(id, 'id') or needs(more, 'tries must be a whole number from 1 to 1000')
if bad then return bad end

local q = open_queue(KEYS)
if not redis.call('ZSCORE', q.dead, id) or redis.call('HEXISTS', q.body, 'p:' .. id) == 0 then
  return 0
end
check_waiting(q)
revive(q, tries(q, id), more, now_ms())
return 1
