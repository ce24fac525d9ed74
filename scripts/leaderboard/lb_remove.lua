#!lua flags=allow-oom
-- @name lb_remove
-- @purpose Remove members and their metadata.
-- @key board (zset) member to score, no TTL unless expire_at says so
-- @key info (hash) the board's options and metadata, no TTL unless expire_at says so
-- @key [scores] (zset) the distinct scores, for a board with dense ranks, no TTL unless expire_at says so
-- @arg members... (string) 1 to 1000
-- @reply removed (count) members that existed and were removed
-- @error NOBOARD the board was not made by lb_create
-- @complexity O(n log N) with n names and N members
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL lb_create 2 lb:{chess}:all lb:{chess}:all:info
-- @example FCALL lb_remove 2 lb:{chess}:all lb:{chess}:all:info ann
-- include: leaderboard/shared/write.lua

local bad = needs(#ARGV <= MAX_BATCH, 'members: 1 to 1000')
if bad then return bad end
local b, err = only_board(KEYS, true)
if not b then return err end

local rows, seen = {}, {}
board_total(b)
for i = 1, #ARGV do
  local score, name = find(b, ARGV[i])
  if score and not seen[name] then
    seen[name] = true
    rows[#rows + 1] = name
    rows[#rows + 1] = show(score)
  end
end
return #take_out(b, rows)
