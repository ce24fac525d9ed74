#!lua flags=allow-oom
-- @name queue_lease
-- @purpose Lease up to n jobs, by priority and then in the order in which they fell due, including jobs whose lease has expired.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @arg n (count) how many, 1 to 100
-- @arg lease (ms) time until they are redelivered
-- @reply jobs[].id (string) the job's id
-- @reply jobs[].payload (string) what was pushed
-- @reply jobs[].try (count) which try this is, from 1
-- @reply jobs[].lease (integer) for queue_ack, queue_nack and queue_extend
-- @change Jobs that are leased keep their deadlines.
-- @complexity O(n log N) with N jobs, plus up to 1000 due jobs and 1000 expired leases
-- @flags allow-oom
-- @since 0.3.0
-- @example FCALL queue_lease 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead 10 30000
-- include: util/shared/queue.lua

local jobs, bad = claim(open_queue(KEYS), ARGV, true)
if bad then return bad end

local reply = {}
for i, job in ipairs(jobs) do
  reply[4 * i - 3], reply[4 * i - 2], reply[4 * i - 1], reply[4 * i] = job.id, job.payload, job.try - job.began, job.number
end
return reply
