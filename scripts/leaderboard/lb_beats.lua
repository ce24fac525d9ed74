#!lua flags=no-writes
-- @name lb_beats
-- @purpose Read the share of the other members that have a worse score than a member.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg member (string) the member
-- @reply share (integer) in hundredths of a percent, rounded down; 10000 if alone, -1 = absent
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(log N) with N members
-- @flags no-writes
-- @since 0.6.0
-- @deprecated Use lb_rank.
-- @example FCALL_RO lb_beats 2 lb:{chess}:all lb:{chess}:all:info ann
-- include: leaderboard/shared/board.lua

local member = ARGV[1]
local bad = needs_text(member, 'member')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end

local score = find(b, member)
return score and share_beaten(b, show(score), board_total(b)) or -1
