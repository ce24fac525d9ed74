#!lua flags=allow-oom
-- @name queue_reap
-- @purpose Requeue jobs whose lease has expired, or mark them dead if they have no tries left; queue_lease also does this.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @arg n (count) most to handle in this call, 1 to 100
-- @reply requeued (count) how many were put back
-- @reply dead (count) how many have no tries left
-- @complexity O(n log N) with N jobs, plus up to 1000 leases that expired in the same millisecond
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL queue_reap 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead 100
-- include: util/shared/queue.lua

local n = whole(ARGV[1], 1, 100)
local bad = needs(n, 'n must be a whole number from 1 to 100')
if bad then return bad end

local requeued, dead = reap(open_queue(KEYS), n, now_ms())
return {requeued, dead}
