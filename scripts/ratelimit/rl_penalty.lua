#!lua
-- @name rl_penalty
-- @purpose Count a strike, such as a failed login, and block the caller with exponential backoff once strikes reach the limit.
-- @key strikes (string) strikes so far
-- @key block (string) the moment the block ends (ms)
-- @arg limit (count) strikes that lead to the first block, 1 to 1000000000
-- @arg window (ms) time without strikes or a block after which the count resets
-- @arg base (ms) length of the first block; each further strike doubles it
-- @arg max (ms) longest block
-- @arg [cost=1] (bool) false only checks, and counts no strike
-- @reply blocked (bool) true: the caller is blocked, by this strike or an earlier one; calls during a block count no strike
-- @reply strikes (count) so far
-- @reply retry_after (ms) until the block ends, -1 = not blocked
-- @change A lower max shortens the present block. The strikes stay, and the other options apply from the next strike.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL rl_penalty 2 rl:{10.0.0.1}:strikes rl:{10.0.0.1}:block 5 900000 1000 3600000
-- include: shared/args.lua shared/clock.lua shared/note.lua ratelimit/shared/reply.lua

local strikes, block = KEYS[1], KEYS[2]
local limit, window = whole(ARGV[1], 1, MAX_LIMIT), whole(ARGV[2], 1, MAX_MS)
local base, max, cost = whole(ARGV[3], 1, MAX_MS), whole(ARGV[4], 1, MAX_MS), whole(ARGV[5] or 1, 0, 1)
local bad = needs_limit(limit, 'limit') or needs_ms(window, 'window')
  or needs_ms(base, 'base') or needs_ms(max, 'max') or needs(cost, 'cost must be 0 or 1')
if bad then return bad end

local now = now_ms()
local count = tonumber(redis.call('GET', strikes)) or 0
local value = redis.call('GET', block)
local ends, began = tonumber(value) or 0, note_of(value)[1]
if began then
  ends = math.min(ends, began + max)
elseif ends - now > max then -- of an earlier release and a higher max; the next strike blocks again
  ends = now
end
if now < ends then
  return {1, count, ends - now}
end
if cost == 0 then
  return {0, count, -1}
end
count = count + 1
local length = 0
if count >= limit then
  length = math.min(max, base * 2 ^ math.min(count - limit, 40))
  redis.call('SET', block, with_note(now + length, now), 'PX', int(length))
end
redis.call('SET', strikes, int(count), 'PX', int(window + length))
if length > 0 then
  return {1, count, length}
end
return {0, count, -1}
