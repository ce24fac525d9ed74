-- Admits at most limit requests in any window. It stores one entry for each admitted request, so a retry counts again.
-- Move up to the function rl_sliding_log for weighted requests and retry times, or to rl_gcra for constant memory.
-- @key log (zset)
-- @arg limit (count)
-- @arg window (ms) a fraction is rounded up
-- @reply admitted (bool)
local limit, window = tonumber(ARGV[1]) or -1, math.ceil(tonumber(ARGV[2]) or 0)
local valid = limit >= 0 and limit < 1e15 and window > 0 and window < 1e15 -- false for nan too
if not valid then return redis.error_reply('ERR limit must be 0 or more, window above 0, and both below 1e15') end
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - window)
local count = redis.call('ZCARD', KEYS[1]) + 1
if count > limit then return 0 end
while redis.call('ZADD', KEYS[1], now, now .. ':' .. count) == 0 do count = count + 1 end -- each request needs its own member
return redis.call('PEXPIRE', KEYS[1], window)
