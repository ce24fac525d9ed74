#!lua flags=allow-oom
-- @name queue_claim
-- @purpose Lease up to n jobs, without lease numbers and without redelivering expired leases.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @arg n (count) how many, 1 to 100
-- @arg lease (ms) time until they are redelivered
-- @reply jobs[].id (string) the job's id
-- @reply jobs[].payload (string) what was pushed
-- @reply jobs[].try (count) which try this is; for a day after a lease of this id ran out, a new job counts on from the last try
-- @change Jobs that are leased keep their deadlines.
-- @complexity O(n log N) with N jobs
-- @flags allow-oom
-- @since 0.1.0
-- @deprecated Use queue_lease.
-- @example FCALL queue_claim 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead 10 30000
-- include: util/shared/queue.lua

local jobs, bad = claim(open_queue(KEYS), ARGV)
if bad then return bad end

local reply = {}
for i, job in ipairs(jobs) do
  reply[3 * i - 2], reply[3 * i - 1], reply[3 * i] = job.id, job.payload, job.try
end
return reply
