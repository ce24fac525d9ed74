#!lua flags=allow-oom
-- @name queue_cap_dead
-- @purpose Limit how many dead jobs a queue keeps, and delete the oldest beyond that. Without a cap it keeps all.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @arg cap (integer) dead jobs to keep, up to 1000000000; -1 = all
-- @reply deleted (count) dead jobs; if it is 1000, repeat the call, because more may remain
-- @change The queue stores its cap, which applies to every job that dies from then on.
-- @complexity O(n log N) with n deleted jobs and N dead jobs
-- @flags allow-oom
-- @since 0.8.0
-- @example FCALL queue_cap_dead 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead 10000
-- include: util/shared/queue.lua

local cap = whole(ARGV[1], -1, 1000000000)
local bad = needs(cap, 'cap must be a whole number from -1 to 1000000000')
if bad then return bad end

local q = open_queue(KEYS)
redis.call('ZCARD', q.dead)
if cap < 0 then
  redis.call('HDEL', q.body, 'cap')
  return 0
end
redis.call('HSET', q.body, 'cap', int(cap))
protect(q.body)
return trim_dead(q, cap, MAX_BATCH)
