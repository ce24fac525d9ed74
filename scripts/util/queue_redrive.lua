#!lua flags=allow-oom
-- @name queue_redrive
-- @purpose Requeue up to n dead jobs, oldest first, each with more tries.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @key [wake] (stream) gets an entry that wakes idle workers
-- @arg n (count) how many, 1 to 100
-- @arg tries (count) how often each is tried again, 1 to 1000
-- @reply requeued (count) how many were put back
-- @complexity O(n log N) with N jobs
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL queue_redrive 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead 100 5
-- include: util/shared/queue.lua

local n, more = whole(ARGV[1], 1, 100), whole(ARGV[2], 1, 1000)
local bad = needs(n, 'n must be a whole number from 1 to 100') or needs(more, 'tries must be a whole number from 1 to 1000')
if bad then return bad end

local q, now = open_queue(KEYS), now_ms()
local ids = redis.call('ZRANGE', q.dead, 0, int(n - 1))
check_waiting(q)
for i = 1, #ids do
  revive(q, tries(q, ids[i]), more, now)
end
return #ids
