#!lua flags=no-writes
-- @name lb_percentile
-- @purpose Compute the percentile of any score, without submitting it.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg score (number) the score
-- @reply beats (count) share of members, in hundredths of a percent: floor(10000 * worse / N), 10000 on an empty board
-- @reply better (count) members with a better score
-- @reply total (count) members of the board
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(log N) with N members
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO lb_percentile 2 lb:{chess}:all lb:{chess}:all:info 1500
-- include: leaderboard/shared/board.lua

local score = score_of_text(ARGV[1])
local bad = needs_score(score, 'score')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end

local better = redis.call('ZCOUNT', b.z, '(' .. show(score), '+inf')
local worse = redis.call('ZCOUNT', b.z, '-inf', '(' .. show(score))
local total = board_total(b)
if not b.high then
  better, worse = worse, better
end
return {total == 0 and 10000 or math.floor(10000 * worse / total), better, total}
