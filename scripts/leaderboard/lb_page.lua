#!lua flags=no-writes
-- @name lb_page
-- @purpose Read one page of a leaderboard, by offset and count.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg offset (count) rows to skip
-- @arg count (count) rows to read, 1 to 1000
-- @reply total (count) members of the board
-- @reply rows[].rank (count) from 1
-- @reply rows[].member (string) the member
-- @reply rows[].score (number) the score
-- @reply rows[].[meta] (string) its metadata
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(log N + count) with N members
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO lb_page 2 lb:{chess}:all lb:{chess}:all:info 0 10
-- include: leaderboard/shared/board.lua

local offset, count = whole(ARGV[1], 0, MAX_INT - 1000), whole(ARGV[2], 1, MAX_BATCH)
local bad = needs(offset, 'offset must be a whole number from 0')
  or needs(count, 'count must be a whole number from 1 to 1000')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end

return add_rows(b, {board_total(b)}, range(b, offset, offset + count - 1), offset)
