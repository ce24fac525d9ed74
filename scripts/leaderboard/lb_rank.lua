#!lua flags=no-writes
-- @name lb_rank
-- @purpose Read a member's rank, score and percentile.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg member (string) the member
-- @reply rank (integer) from 1, -1 = absent
-- @reply [score] (number) the score
-- @reply total (count) members of the board
-- @reply beats (integer) share of the others with a worse score, in hundredths of a percent, rounded down; 10000 if alone, -1 = absent
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(log N) with N members
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO lb_rank 2 lb:{chess}:all lb:{chess}:all:info ann
-- include: leaderboard/shared/board.lua

local member = ARGV[1]
local bad = needs_text(member, 'member')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end
bad = refuse_old_call(b, ARGV, 3)
if bad then return bad end

local total = board_total(b)
local score, name = find(b, member)
if not score then
  return {-1, false, total, -1}
end
local shown = show(score)
return {rank_of(b, name, score, b.ranks, shown), shown, total, share_beaten(b, shown, total)}
