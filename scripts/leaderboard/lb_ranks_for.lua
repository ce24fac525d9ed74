#!lua flags=no-writes
-- @name lb_ranks_for
-- @purpose Read the ranks and scores of several members, such as a player's friends.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg members... (string) 1 to 1000
-- @reply rows[].rank (integer) from 1, -1 = absent; in the order asked
-- @reply rows[].[score] (number) the score
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(n log N) with n names and N members
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO lb_ranks_for 2 lb:{chess}:all lb:{chess}:all:info ann bob
-- include: leaderboard/shared/board.lua

local bad = needs(#ARGV <= MAX_BATCH, 'members: 1 to 1000')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end
bad = refuse_old_call(b, ARGV, 2)
if bad then return bad end

local reply = {}
for i = 1, #ARGV do
  local score, name = find(b, ARGV[i])
  reply[2 * i - 1] = score and rank_of(b, name, score, b.ranks) or -1
  reply[2 * i] = score and show(score) or false
end
return reply
