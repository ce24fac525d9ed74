#!lua flags=no-writes
-- @name lb_by_score
-- @purpose Read the members whose score is in a range, best first.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata
-- @key [scores] (zset) the distinct scores, for a board with dense ranks
-- @arg min (number) lowest score, inclusive
-- @arg max (number) highest score, inclusive
-- @arg limit (count) rows to read, 1 to 1000
-- @reply total (count) members between the bounds
-- @reply rows[].rank (count) from 1
-- @reply rows[].member (string) the member
-- @reply rows[].score (number) the score
-- @reply rows[].[meta] (string) its metadata
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(log N + limit) with N members
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO lb_by_score 2 lb:{chess}:all lb:{chess}:all:info 1000 inf 10
-- include: leaderboard/shared/board.lua

local min, max, limit = score_of_text(ARGV[1]), score_of_text(ARGV[2]), whole(ARGV[3], 1, MAX_BATCH)
local bad = needs_score(min, 'min') or needs_score(max, 'max') or needs(limit, 'limit must be a whole number from 1 to 1000')
if bad then return bad end
local b, err = only_board(KEYS)
if not b then return err end

local found = redis.call('ZCOUNT', b.z, show(min), show(max))
if found == 0 then
  return {0}
end
local first = b.high and redis.call('ZREVRANGEBYSCORE', b.z, show(max), show(min), 'LIMIT', 0, 1)
  or redis.call('ZRANGEBYSCORE', b.z, show(min), show(max), 'LIMIT', 0, 1)
local from = redis.call(b.high and 'ZREVRANK' or 'ZRANK', b.z, first[1])
return add_rows(b, {found}, range(b, from, from + math.min(limit, found) - 1), from)
