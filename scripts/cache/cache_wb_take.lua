#!lua flags=allow-oom
-- @name cache_wb_take
-- @purpose Lease up to n write-behind values that are due. They are redelivered unless acknowledged before the lease expires.
-- @key values (hash) id to value and version, no TTL
-- @key dirty (zset) id to due time, no TTL
-- @arg n (count) how many, 1 to 300
-- @arg lease (ms) time until they are redelivered
-- @reply values[].id (string) names the value
-- @reply values[].value (string) the value
-- @reply values[].version (integer) for cache_wb_ack
-- @change A new lease applies to the values that this call takes. Running leases keep theirs.
-- @complexity O(n log N) with N values that wait
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL cache_wb_take 2 wb:{users} wb:{users}:dirty 10 30000
-- include: shared/args.lua shared/clock.lua

local n, lease = whole(ARGV[1], 1, 300), whole(ARGV[2], 1, MAX_MS)
local bad = needs(n, 'n must be a whole number from 1 to 300') or needs_ms(lease, 'lease')
if bad then return bad end

local now, reply = now_ms(), {}
redis.call('HLEN', KEYS[1]) -- fails on a key of another type, before anything is written
local due = redis.call('ZRANGEBYSCORE', KEYS[2], '-inf', int(now), 'LIMIT', 0, int(n))
for i = 1, #due do
  local v = redis.call('HMGET', KEYS[1], 'v:' .. due[i], 'g:' .. due[i])
  if v[1] then
    local at = #reply
    redis.call('ZADD', KEYS[2], int(now + lease), due[i])
    reply[at + 1], reply[at + 2], reply[at + 3] = due[i], v[1], tonumber(v[2])
  else
    redis.call('ZREM', KEYS[2], due[i])
    redis.log(redis.LOG_WARNING, 'dropped an id without a value: ' .. KEYS[1] .. ' was evicted or deleted')
  end
end
return reply
