#!lua
-- @name rl_refund
-- @purpose Give back what an operation took, once: only what its receipt says, and only where it still counts.
-- @key key (any) the limit
-- @key receipt (string) the receipt named in the call that took it; used up by this
-- @arg algorithm (fixed|sliding_log|sliding_counter|token_bucket|gcra) which one
-- @arg a (count) first parameter of its function
-- @arg b (count) second
-- @arg [c=0] (count) third, if it has one
-- @reply limited (bool) true: it is overdrawn
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until one unit is admitted; -1 = it is now
-- @reply reset_after (ms) until nothing counts any more
-- @change The units of the receipt go back under the parameters of this call.
-- @complexity O(1), O(log N + cost) for a log of N units
-- @flags none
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
