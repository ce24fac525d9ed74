#!lua
-- @name lb_submit
-- @purpose Submit a score, and return the member's new and previous rank.
-- @key board (zset) member to score, no TTL unless expire_at says so
-- @key info (hash) the board's options and metadata, no TTL unless expire_at says so
-- @key [scores] (zset) the distinct scores, for a board with dense ranks, no TTL unless expire_at says so
-- @arg member (string) the member
-- @arg score (number) a number, inf or -inf
-- @arg [op=best] (best|worst|set|incr) keep the better score, keep the worse, overwrite, or increment
-- @arg [meta] (string) metadata of the member, kept if the score is applied
-- @reply applied (bool) false: the current score was kept, and nothing was written
-- @reply score (number) the member's score after the call
-- @reply rank (integer) ordinal, from 1; -1 = not on the board
-- @reply previous (integer) rank before, -1 = none
-- @reply total (count) members of the board
-- @error NOBOARD the board was not made by lb_create
-- @error CAPPED op is incr or worst, and the board has a cap
-- @complexity O(log N) with N members
-- @flags none
-- @since 0.1.0
-- @example FCALL lb_create 2 lb:{chess}:all lb:{chess}:all:info
-- @example FCALL lb_submit 2 lb:{chess}:all lb:{chess}:all:info ann 1500
-- include: leaderboard/shared/write.lua

local member, score, op, meta = ARGV[1], score_of_text(ARGV[2]), ARGV[3] or 'best', ARGV[4]
local bad = needs_text(member, 'member') or needs_score(score, 'score') or needs_op(op)
  or needs(op ~= 'incr' or score - score == 0, 'an increment must be finite')
if bad then return bad end
local b, err = only_board(KEYS, true)
if not b then return err end

bad = limits(b, op)
if bad then return bad end
local applied, stands, prev, name = submit(b, member, score, op, true)
local rank = prev -- of a score that is not applied
if applied then
  rank = name and rank_of(b, name, stands, 'ordinal') or -1
  if meta and name then put_meta(b, member, meta) end
end
return {applied and 1 or 0, show(stands), rank, prev, b.total}
