#!lua flags=allow-oom
-- @name rl_refund
-- @purpose Refund the units recorded in a receipt, at most once, if they still count against the rate limit.
-- @key key (any) the limit
-- @key receipt (string) the receipt key of the call to refund; it is deleted
-- @arg algorithm (fixed|sliding_log|sliding_counter|token_bucket|gcra) which one
-- @arg a (count) first parameter of its function
-- @arg b (count) second
-- @arg [c=0] (count) third, if it has one
-- @reply limited (bool) true: usage exceeds the limit
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until one unit is available; -1 = now
-- @reply reset_after (ms) until the limit is fully replenished
-- @change The units of the receipt go back under the parameters of this call.
-- @complexity O(1), O(log N + cost) for a log of N units
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL rl_refund 2 rl:{user:7} rl:{user:7}:op:41 gcra 15 30 60000
-- include: shared/args.lua shared/clock.lua ratelimit/shared/algorithms.lua

local algorithm, p, wrong = parse_limit(ARGV, 1)
if wrong then return wrong end

local now = now_us()
local receipt = redis.call('GET', KEYS[2])
local reply = algorithm.check(KEYS[1], p, 0, now)
if receipt then
  local cost, stamp = string.match(receipt, '^(%d+) (%d+)$')
  if cost then
    algorithm.refund(KEYS[1], p, tonumber(cost), tonumber(stamp), now)
    redis.call('DEL', KEYS[2])
    reply = algorithm.check(KEYS[1], p, 0, now)
  end
end
return reply
