-- Takes a token from a bucket that refills at a steady rate, and so allows bursts up to its capacity.
-- Move up to the function rl_token_bucket for weighted requests, retry times and refunds.
-- @key bucket (hash) tokens, and when they were counted
-- @arg capacity (count)
-- @arg rate (number) tokens per second
-- @reply admitted (bool)
local capacity, rate = tonumber(ARGV[1]) or -1, tonumber(ARGV[2]) or 0
local refill = math.ceil(capacity / rate * 1000) -- ms until an empty bucket is full, like a missing one
local valid = capacity >= 0 and rate > 0 and math.max(capacity, rate, refill) < 1e15 -- false for nan too
if not valid then return redis.error_reply('ERR capacity must be 0 or more, rate above 0, and both and the refill time below 1e15') end
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

local saved = redis.call('HMGET', KEYS[1], 'tokens', 'at')
local elapsed = math.max(0, now - (tonumber(saved[2]) or now))
local tokens = math.min(capacity, (tonumber(saved[1]) or capacity) + elapsed * rate / 1000)
if tokens < 1 then return 0 end

redis.call('HSET', KEYS[1], 'tokens', tokens - 1, 'at', now)
return redis.call('PEXPIRE', KEYS[1], refill)
