#!lua
-- @name queue_push
-- @purpose Enqueue a job unless its id is in use, without distinguishing a duplicate from a dead job.
-- @key ready (zset) jobs to run, no TTL: jobs do not vanish
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @arg id (string) the job's id
-- @arg delay (ms) time until it is due
-- @arg prio (count) 0 (first) to 255 (last)
-- @arg max_tries (count) how often it is tried, 1 to 1000
-- @arg payload (string) what the worker gets
-- @reply added (bool) false: it is there already, perhaps dead; queue_add tells which
-- @change A job that is in the queue keeps its payload and options.
-- @complexity O(log N) with N jobs
-- @flags none
-- @since 0.1.0
-- @deprecated Use queue_add.
-- @example FCALL queue_push 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead job-1 0 0 5 payload
-- include: util/shared/queue.lua

local outcome = push(KEYS, ARGV)
return outcome == -1 and 0 or outcome
