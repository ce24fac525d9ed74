#!lua
-- @name lb_submit_many
-- @purpose Submit up to 1000 scores atomically to one or more leaderboards, such as a daily, a weekly and an all-time one.
-- @key boards... (any) the keys of each board, as in lb_submit, no TTL unless expire_at says so
-- @arg op (best|worst|set|incr) as in lb_submit
-- @arg scores[].board (count) number of the board, from 1
-- @arg scores[].member (string) the member
-- @arg scores[].score (number) a number, inf or -inf
-- @reply applied... (bool) of each score
-- @error NOBOARD the board was not made by lb_create
-- @error CAPPED op is incr or worst, and the board has a cap
-- @complexity O(n log N) with n scores and N members
-- @flags none
-- @since 0.1.0
-- @example FCALL lb_create 2 lb:{game}:day lb:{game}:day:info
-- @example FCALL lb_create 2 lb:{game}:all lb:{game}:all:info
-- @example FCALL lb_submit_many 4 lb:{game}:day lb:{game}:day:info lb:{game}:all lb:{game}:all:info best 1 ann 10 2 ann 10
-- include: lock/shared/mutex.lua leaderboard/shared/write.lua

local op, at, boards = ARGV[1], 1, {}
local bad = needs_keys(KEYS, 2, MAX_BATCH, 'those of each board') or needs(distinct(KEYS), 'a key is named twice') or needs_op(op)
  or needs(#ARGV > 1 and (#ARGV - 1) % 3 == 0 and (#ARGV - 1) / 3 <= MAX_BATCH, 'scores: up to 1000 of board member score')
if bad then return bad end
local rows = {}
for i = 2, #ARGV, 3 do -- before NOBOARD, on which clients make the board
  local row = {ARGV[i], ARGV[i + 1], score_of_text(ARGV[i + 2])}
  bad = needs_text(row[2], 'member') or needs_score(row[3], 'score')
    or needs(op ~= 'incr' or row[3] - row[3] == 0, 'an increment must be finite')
  if bad then return bad end
  rows[#rows + 1] = row
end
while at <= #KEYS do
  local b, size = open_board(KEYS, at, true)
  if not b then return size end
  boards[#boards + 1], at = b, at + size
end
for i = 1, #rows do
  rows[i][1] = boards[whole(rows[i][1], 1, #boards)]
  bad = needs(rows[i][1], 'a board must be a number from 1 to how many there are')
  if bad then return bad end
end

local refusals = {}
for i = 1, #boards do refusals[boards[i]] = limits(boards[i], op) end
for i = 1, #rows do
  if refusals[rows[i][1]] then return refusals[rows[i][1]] end
end
local reply = {}
for i = 1, #rows do
  reply[i] = submit(rows[i][1], rows[i][2], rows[i][3], op, false) and 1 or 0
end
return reply
