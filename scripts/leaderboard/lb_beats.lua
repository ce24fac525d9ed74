#!lua flags=no-writes
-- @name lb_beats
-- @purpose Read the share of the other members that have a worse score than a member.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg member (string) the member
-- @reply share (integer) in hundredths of a percent, rounded down; 10000 if alone, -1 = absent. Unlike in lb_rank, ties do not count
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(log N) with N members
-- @flags no-writes
-- @since 0.6.0
-- @example FCALL_RO lb_beats 2 lb:{chess}:all lb:{chess}:all:info ann
-- include: leaderboard/shared/board.lua

local member = ARGV[1]
local bad = needs_text(member, 'member')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end

local score = find(b, member)
if not score then return -1 end
local others, bound = board_total(b) - 1, '(' .. show(score)
if others == 0 then return 10000 end
local worse = b.high and redis.call('ZCOUNT', b.z, '-inf', bound) or redis.call('ZCOUNT', b.z, bound, '+inf')
return math.floor(10000 * worse / others)
