#!lua flags=allow-oom
-- @name queue_nack
-- @purpose Report a failed job: it is retried after a delay, or becomes a dead job if it has no tries left.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @key [wake] (stream) gets an entry that wakes idle workers
-- @arg id (string) the job's id
-- @arg try (count) the lease from queue_lease, or the try from queue_claim
-- @arg delay (ms) time until the next try
-- @arg [interrupted=0] (bool) true: the job did not fail, as in a shutdown, so it gets one more try in place of this one
-- @reply taken (bool) false: the lease was lost
-- @reply dead (bool) true: it has no tries left
-- @change The delay concerns only this try.
-- @complexity O(log N) with N jobs
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL queue_nack 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead job-1 1 1000
-- include: util/shared/queue.lua

local id, try, delay = ARGV[1], whole(ARGV[2], 1, MAX_INT), whole(ARGV[3], 0, MAX_MS)
local interrupted = whole(ARGV[4] or 0, 0, 1)
local bad = needs_text(id, 'id') or needs_try(try) or needs(interrupted, 'interrupted must be 0 or 1')
  or needs(delay, 'delay must be a whole number of milliseconds from 0 to 315360000000')
if bad then return bad end

local q = open_queue(KEYS)
if not holds(q, id, try) then
  return {0, 0}
end
local job = tries(q, id)
job.most = job.most + interrupted -- the tries count on, so the interrupted worker cannot end the next one
check_waiting(q)
redis.call('ZCARD', q.dead)
if interrupted == 1 then
  redis.call('HSET', q.body, 'm:' .. id, int(job.most))
end
return {1, retry(q, job, delay, now_ms())}
