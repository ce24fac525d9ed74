#!lua flags=allow-oom
-- @name queue_lease
-- @purpose Lease up to n jobs in priority order, including delayed jobs that are due and jobs whose lease has expired.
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
-- @complexity O(n log N) with N jobs, plus up to 100 due jobs and 100 expired leases
-- @flags allow-oom
-- @since 0.3.0
-- @example FCALL queue_lease 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead 10 30000
-- include: util/shared/queue.lua

local q, now = open_queue(KEYS), now_us()
local jobs, reply = claim(q, ARGV, math.floor(now / 1000), true), {}
if not jobs[1] then return jobs end
for i = 1, #jobs, 3 do
  local id, try = jobs[i], jobs[i + 2]
  local prio, last = unpack(redis.call('HMGET', q.body, 'r:' .. id, 'lease'))
  local began = note_of(prio)[1] or 0
  -- The clock keeps the numbers apart from tries, and from those of a queue that was deleted or restored.
  local number = math.max(now, tonumber(last) or 0) + 1
  redis.call('HSET', q.body, 'r:' .. id, with_note(tonumber(prio) or 0, began, try, number), 'lease', int(number))
  local n = #reply
  reply[n + 1], reply[n + 2], reply[n + 3], reply[n + 4] = id, jobs[i + 1], try - began, number
end
return reply
