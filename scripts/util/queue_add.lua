#!lua
-- @name queue_add
-- @purpose Enqueue a job, to run now or after a delay, unless its id is in use.
-- @key ready (zset) jobs to run, no TTL: jobs do not vanish
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @key [wake] (stream) gets an entry that wakes idle workers
-- @arg id (string) the job's id
-- @arg delay (ms) time until it is due
-- @arg prio (count) 0 (first) to 255 (last)
-- @arg max_tries (count) how often it is tried, 1 to 1000
-- @arg payload (string) what the worker gets
-- @arg [replace_dead=0] (bool) true: a dead job with that id is dropped
-- @reply outcome (1=added|0=duplicate|-1=dead) duplicate: the id waits or runs; dead: a dead job has it, and nothing will run
-- @change A job that is in the queue keeps its payload and options.
-- @complexity O(log N) with N jobs
-- @flags none
-- @since 0.3.0
-- @example FCALL queue_add 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead job-1 0 0 5 payload
-- include: util/shared/queue.lua

local replace_dead = whole(ARGV[6] or 0, 0, 1)
return needs(replace_dead, 'replace_dead must be 0 or 1') or push(KEYS, ARGV, replace_dead == 1)
