-- Admits at most limit requests in any window. It stores one entry for each admitted request.
-- Move up to the function rl_sliding_log for weighted requests and retry times, or to rl_gcra for constant memory.
-- @key log (zset)
-- @arg limit (count)
-- @arg window (ms)
-- @arg request (string) a unique id; a retry with it counts once
-- @reply admitted (bool)
local limit, window = tonumber(ARGV[1]), tonumber(ARGV[2])
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - window)
if redis.call('ZCARD', KEYS[1]) >= limit then
  return redis.call('ZSCORE', KEYS[1], ARGV[3]) and 1 or 0
end
redis.call('ZADD', KEYS[1], 'NX', now, ARGV[3])
return redis.call('PEXPIRE', KEYS[1], window)
