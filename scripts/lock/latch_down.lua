#!lua flags=allow-oom
-- @name latch_down
-- @purpose Decrement a countdown latch, once per participant, and notify the waiters when it reaches zero.
-- @key latch (hash) the participants that have arrived, and the expected number
-- @key [channel] (channel) receives the latch's name when it opens
-- @arg id (string) names the participant
-- @reply counted (bool) false: this participant was already counted, or the latch is open or missing
-- @reply expected (integer) participants that have not arrived yet, -1 = no such latch
-- @complexity O(1)
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL latch_down 1 latch:{import} part-1
-- include: lock/shared/latch_count.lua

local latch, id = KEYS[1], ARGV[1]
local bad = needs_text(id, 'id')
if bad then return bad end

local left = arrivals(latch)
if not left then
  return {0, -1}
end
return arrive(latch, KEYS[2], id, left)
