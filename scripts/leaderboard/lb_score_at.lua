#!lua flags=no-writes
-- @name lb_score_at
-- @purpose Read the score at a percentile, interpolating linearly between adjacent members.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg percentile (count) in hundredths of a percent, 0 (worst) to 10000 (best)
-- @reply [score] (number) nil on an empty board. Next to an infinite score it is that score; between -inf and inf the nearer, or 0
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(log N) with N members
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO lb_score_at 2 lb:{chess}:all lb:{chess}:all:info 9000
-- include: leaderboard/shared/board.lua

local bp = whole(ARGV[1], 0, 10000)
local bad = needs(bp, 'percentile must be a whole number from 0 to 10000')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end

local total = board_total(b)
if total == 0 then
  return false
end
local at = (total - 1) * bp / 10000
local low = math.floor(at)
local rows = redis.call(b.high and 'ZRANGE' or 'ZREVRANGE', b.z, int(low), int(low + 1), 'WITHSCORES')
local x, y = score_of_text(rows[2]), score_of_text(rows[4] or rows[2])
local part = at - low
if part == 0 or x == y then
  return show(x)
elseif math.abs(y - x) < math.huge then
  return show(x + (y - x) * part)
elseif x == -y and math.abs(x) == math.huge then
  return show(part < 0.5 and x or part > 0.5 and y or 0)
end
return show(x * (1 - part) + y * part) -- one is infinite, or their difference overflows
