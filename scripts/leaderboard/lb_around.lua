#!lua flags=no-writes
-- @name lb_around
-- @purpose Read a member's row and the rows ranked just above and below it.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg member (string) the member
-- @arg before (count) rows before the member, 0 to 500
-- @arg after (count) rows after the member, 0 to 499
-- @arg [fill=1] (bool) near an end of the board, true returns more rows from the other side, and false fewer rows
-- @reply total (count) members of the board
-- @reply index (integer) the member's row, from 0; -1 = absent, and no rows
-- @reply rows[].rank (count) from 1
-- @reply rows[].member (string) the member
-- @reply rows[].score (number) the score
-- @reply rows[].[meta] (string) its metadata
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(log N + rows) with N members
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO lb_around 2 lb:{chess}:all lb:{chess}:all:info ann 5 5
-- include: leaderboard/shared/board.lua

local member, before, after, fill = ARGV[1], whole(ARGV[2], 0, 500), whole(ARGV[3], 0, 499), whole(ARGV[4] or 1, 0, 1)
local bad = needs_text(member, 'member') or needs(before, 'before must be a whole number from 0 to 500')
  or needs(after, 'after must be a whole number from 0 to 499') or needs(fill, 'fill must be 0 or 1')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end
bad = refuse_old_call(b, ARGV, 5)
if bad then return bad end

local total = board_total(b)
local score, name = find(b, member)
if not score then
  return {total, -1}
end
local place = rank_of(b, name, score, 'ordinal') - 1
local from, to = math.max(0, place - before), math.min(total - 1, place + after)
if fill == 1 then
  from = math.max(0, math.min(place - before, total - before - after - 1))
  to = math.min(total - 1, from + before + after)
end
return add_rows(b, {total, place - from}, range(b, from, to), from)
