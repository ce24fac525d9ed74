#!lua flags=no-writes
-- @name queue_dead
-- @purpose List the dead jobs of a queue, oldest first.
-- @key ready (zset) jobs to run, no TTL
-- @key delayed (zset) jobs to run later, no TTL
-- @key leased (zset) jobs being run, no TTL
-- @key body (hash) payloads, no TTL
-- @key dead (zset) jobs with no tries left, no TTL
-- @arg offset (count) how many to skip
-- @arg n (count) how many, 1 to 100
-- @arg [bytes=0] (count) the most to return of each payload; 0 = all of it
-- @reply jobs[].id (string) the job's id
-- @reply jobs[].payload (string) what was enqueued; empty if body was deleted
-- @reply jobs[].tries (count) how often it was tried
-- @reply jobs[].died (ms) when its last try ended, since 1970
-- @complexity O(log N + n) with N dead jobs
-- @flags no-writes
-- @since 0.4.0
-- @example FCALL_RO queue_dead 5 q:{mail}:ready q:{mail}:delayed q:{mail}:leased q:{mail}:body q:{mail}:dead 0 100
-- include: util/shared/queue.lua

local offset, n = whole(ARGV[1], 0, 1000000000), whole(ARGV[2], 1, 100)
local bytes = whole(ARGV[3] or 0, 0, 1000000000)
local bad = needs(offset, 'offset must be a whole number from 0 to 1000000000') or needs(n, 'n must be a whole number from 1 to 100')
  or needs(bytes, 'bytes must be a whole number from 0 to 1000000000')
if bad then return bad end

local q, reply = open_queue(KEYS), {}
local rows = redis.call('ZRANGE', q.dead, int(offset), int(offset + n - 1), 'WITHSCORES')
for i = 1, #rows, 2 do
  local id, at = rows[i], #reply
  local b = redis.call('HMGET', q.body, 'p:' .. id, 't:' .. id, 'r:' .. id)
  local made = (tonumber(b[2]) or 0) - (note_of(b[3])[1] or 0)
  local payload = b[1] and bytes > 0 and string.sub(b[1], 1, bytes) or b[1] or ''
  reply[at + 1], reply[at + 2], reply[at + 3], reply[at + 4] = id, payload, made, math.floor(rows[i + 1])
end
return reply
