#!lua
-- @name rl_reserve
-- @purpose Reserve an estimated number of tokens from a token bucket, until rl_settle, rl_cancel or expiry.
-- @key bucket (hash) the bucket, as in rl_token_bucket
-- @key holds (zset) reservation id to deadline, and records of ended reservations
-- @key costs (hash) reservation id to tokens, and those records
-- @arg id (string) the reservation's id; a repeat reserves nothing more, and extends the hold. Once that has ended, the id reserves again
-- @arg estimate (count) tokens to take; 0 only checks
-- @arg capacity (count) tokens the full bucket holds
-- @arg refill (count) tokens added every interval
-- @arg interval (ms) time between refills
-- @arg hold (ms) time until an unsettled reservation expires and is refunded
-- @arg [token] (string) names this attempt, if several may share the id
-- @reply limited (bool) true: denied, and nothing was written
-- @reply limit (count) units that can be admitted at once
-- @reply remaining (count) units
-- @reply retry_after (ms) until the same call would be allowed; -1 = it was allowed, or never can be
-- @reply reset_after (ms) until the limit is fully replenished
-- @change The bucket changes as in rl_token_bucket. An existing hold keeps its tokens, and its deadline if that is later.
-- @complexity O(log N) with N holds
-- @flags none
-- @auxiliary
-- @since 0.1.0
-- @example FCALL rl_reserve 3 rl:{org} rl:{org}:holds rl:{org}:costs call-1 1500 100000 1000 600 60000
-- include: shared/clock.lua ratelimit/shared/reserve.lua

local id, cost, hold, p = ARGV[1], whole(ARGV[2], 0, MAX_LIMIT), whole(ARGV[6], 1, MAX_MS), nil
local bad = needs_hold_id(id) or needs_cost(cost) or needs_ms(hold, 'hold') or needs_token(ARGV[7])
if not bad then p, bad = token_bucket.parse(ARGV[3], ARGV[4], ARGV[5]) end
if bad then return bad end

local b, retry = open_budget(KEYS, id, p, now_ms()), nil
if b.state ~= 'held' and b.tokens < cost then
  retry = cost > p[1] and -1 or tokens_due(b, cost) - b.now
elseif cost > 0 then
  reserve_tokens(b, cost, hold, holder_of(ARGV[7]))
end
return limit_reply(p[1], b.tokens, retry, budget_full(b) - b.now)
