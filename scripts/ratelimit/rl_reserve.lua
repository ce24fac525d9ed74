#!lua
-- @name rl_reserve
-- @purpose Reserve an estimated number of tokens from a token bucket, until rl_settle, rl_cancel or expiry.
-- @key bucket (hash) the bucket, as in rl_token_bucket
-- @key holds (zset) reservation id to deadline
-- @key costs (hash) reservation id to tokens
-- @arg id (string) the reservation's id; a repeat reserves nothing more
-- @arg estimate (count) tokens to take; 0 only checks
-- @arg capacity (count) tokens the full bucket holds
-- @arg refill (count) tokens added every interval
-- @arg interval (ms) time between refills
-- @arg hold (ms) time until an unsettled reservation expires and is refunded
-- @reply limited (bool) true: denied, and nothing was written
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until the same call would be allowed; -1 = it was allowed, or never can be
-- @reply reset_after (ms) until the limit is fully replenished
-- @change The bucket changes as in rl_token_bucket. Existing holds keep their tokens and deadlines.
-- @complexity O(log N) with N holds
-- @flags none
-- @since 0.1.0
-- @example FCALL rl_reserve 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 1500 100000 1000 600 60000
-- include: shared/clock.lua ratelimit/shared/reserve.lua

local bucket, holds, costs, id, cost = KEYS[1], KEYS[2], KEYS[3], ARGV[1], whole(ARGV[2], 0, MAX_LIMIT)
local hold, p = whole(ARGV[6], 1, MAX_MS), nil
local bad = needs_text(id, 'id') or needs_cost(cost)
  or needs_ms(hold, 'hold')
if not bad then p, bad = token_bucket.parse(ARGV[3], ARGV[4], ARGV[5]) end
if bad then return bad end

local now, capacity = now_ms(), p[1]
local tokens, at = bucket_state(bucket, p, now)
local due, back = due_holds(holds, costs, now)
local deadline = tonumber(redis.call('ZSCORE', holds, id) or 0)
redis.call('HLEN', costs) -- fails on a key of another type, before anything is written
tokens = math.min(capacity, tokens + back)
if deadline > now then
  cost = 0
end
if tokens < cost then
  local retry = cost > capacity and -1 or tokens_due(holds, costs, p, tokens, at, cost, now) - now
  return limit_reply(capacity, tokens, retry, bucket_until(p, tokens, at, capacity, now) - now)
end
if cost > 0 then
  tokens = tokens - cost
  drop_holds(holds, costs, due)
  bucket_store(bucket, p, tokens, at, now)
  redis.call('ZADD', holds, int(now + hold), id)
  redis.call('HSET', costs, id, int(cost))
  keep_holds(KEYS, p, tokens, at, now, now + hold)
end
return limit_reply(capacity, tokens, nil, bucket_until(p, tokens, at, capacity, now) - now)
