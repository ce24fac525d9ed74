#!lua flags=allow-oom
-- @name lb_trim
-- @purpose Remove the lowest-ranked members and their metadata, down to a maximum size or a score threshold.
-- @key board (zset) member to score, no TTL unless expire_at says so
-- @key info (hash) the board's options and metadata, no TTL unless expire_at says so
-- @key [scores] (zset) the distinct scores, for a board with dense ranks, no TTL unless expire_at says so
-- @arg keep (integer) members to keep, -1 = any number
-- @arg limit (count) maximum members to remove in this call, 1 to 1000
-- @arg [bound] (number) also drop scores worse than this one
-- @reply dropped (count) members removed; if it equals limit, more may remain
-- @reply members... (string) their names, worst first
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(limit log N) with N members
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL lb_create 2 lb:{chess}:all lb:{chess}:all:info
-- @example FCALL lb_trim 2 lb:{chess}:all lb:{chess}:all:info 1000 100
-- include: leaderboard/shared/write.lua

local keep, limit, bound = whole(ARGV[1], -1, MAX_INT), whole(ARGV[2], 1, MAX_BATCH), ARGV[3] and score_of_text(ARGV[3])
local bad = needs(keep, 'keep must be a whole number from -1')
  or needs(limit, 'limit must be a whole number from 1 to 1000') or (ARGV[3] and needs_score(bound, 'bound'))
if bad then return bad end
local b, err = only_board(KEYS, true)
if not b then return err end

local total, rows, drop = board_total(b), worst(b, limit), {}
for i = 1, #rows, 2 do
  local score = score_of_text(rows[i + 1])
  local over = keep >= 0 and total - #drop / 2 > keep
  if not over and not (bound and ((b.high and score < bound) or (not b.high and score > bound))) then
    break
  end
  drop[#drop + 1] = rows[i]
  drop[#drop + 1] = rows[i + 1]
end
local members = take_out(b, drop)
return {#members, unpack(members)}
