#!lua flags=no-writes
-- @name queue_inspect
-- @purpose Count the jobs of a queue by state.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @reply waiting (count) jobs that can run now, including delayed jobs that are due
-- @reply delayed (count) jobs that are not due yet, including retries
-- @reply leased (count) jobs being run, including expired leases that have not been redelivered
-- @reply dead (count) jobs with no tries left
-- @reply next (ms) until a job is due or a lease expires; 0 = now, -1 = there is no such job
-- @complexity O(log N) with N jobs
-- @flags no-writes
-- @since 0.4.0
-- @example FCALL_RO queue_inspect 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead
-- include: util/shared/queue.lua

local q, now = open_queue(KEYS), now_ms()
local ready, due = redis.call('ZCARD', q.ready), redis.call('ZCOUNT', q.delayed, '-inf', int(now))
local first_due = tonumber(redis.call('ZRANGE', q.delayed, 0, 0, 'WITHSCORES')[2]) or math.huge
local first_expiry = tonumber(redis.call('ZRANGE', q.leased, 0, 0, 'WITHSCORES')[2]) or math.huge
local wait = ready > 0 and 0 or math.max(0, math.min(first_due, first_expiry) - now)
return {ready + due, redis.call('ZCARD', q.delayed) - due, redis.call('ZCARD', q.leased), redis.call('ZCARD', q.dead),
  wait < math.huge and wait or -1}
