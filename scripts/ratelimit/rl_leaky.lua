#!lua
-- @name rl_leaky
-- @purpose Pace calls with a leaky bucket: return how long the caller must wait, or deny the call if that exceeds max_delay.
-- @key key (string) the time at which the next call may run (us)
-- @arg rate (count) calls per period
-- @arg period (ms) the period
-- @arg max_delay (ms) longest wait a call accepts, 0 to 315360000000
-- @arg cost (count) places this call takes; 0 only checks
-- @reply limited (bool) true: denied, as the wait would be too long
-- @reply delay (ms) until the call may run or, if denied, until the same call is accepted
-- @reply waiting (count) units queued ahead of this call
-- @change A faster rate shortens the queue at once, and a slower one applies from its end. While two rates alternate, each keeps its
-- @change own queue, and every accepted call joins both. max_delay concerns only this call.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL rl_leaky 1 rl:{smtp}:queue 10 1000 5000 1
-- include: shared/args.lua shared/clock.lua ratelimit/shared/reply.lua ratelimit/shared/meter.lua

local rate, period = whole(ARGV[1], 1, MAX_LIMIT), whole(ARGV[2], 1, MAX_MS)
local max_delay, cost = whole(ARGV[3], 0, MAX_MS), whole(ARGV[4], 0, MAX_LIMIT)
local bad = needs_limit(rate, 'rate') or needs_ms(period, 'period')
  or needs(max_delay, 'max_delay must be a whole number of milliseconds from 0 to 315360000000') or needs_cost(cost)
  or needs(rate <= period * 1000, 'rate must not exceed one per microsecond of the period')
if bad then return bad end
local unit = unit_of(rate, period)
bad = needs(unit * cost <= MAX_MS * 1000, 'the call would take more than ten years')
if bad then return bad end

local now, tau = now_us(), max_delay * 1000 + unit * math.max(cost, 1)
local wait, pace, other = open_meter(KEYS[1], unit, tau, cost, now, false)
local waiting = math.ceil(wait / pace)
if wait > max_delay * 1000 then
  return {1, math.ceil((wait - max_delay * 1000) / 1000), waiting}
end
if cost > 0 then
  store_meter(KEYS[1], unit, tau, wait + unit * cost, other, cost, now)
end
return {0, math.ceil(wait / 1000), waiting}
