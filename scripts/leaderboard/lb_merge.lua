#!lua
-- @name lb_merge
-- @purpose Replace a leaderboard's members with the weighted union of other leaderboards, keeping its options and its cap.
-- @key boards... (any) the destination's keys, as in lb_submit, then each source's, no TTL unless expire_at says so
-- @arg aggregate (sum|min|max) how scores of one member combine
-- @arg weights... (number) one for each source; a product or sum that is undefined, such as 0 * inf, counts as 0
-- @reply members (count) of the new board
-- @error NOBOARD the board was not made by lb_create
-- @error CAPPED one of several sources has a cap, and aggregate does not take the best of a member's scores
-- @error TOOMANY the sources have over 1000 members, and metadata, dense ranks or first-come ties
-- @complexity O(N log N) with N members of the sources; this is the one call whose work is not bounded by 1000
-- @flags none
-- @since 0.1.0
-- @example FCALL lb_create 2 lb:{game}:sum lb:{game}:sum:info
-- @example FCALL lb_merge 6 lb:{game}:sum lb:{game}:sum:info lb:{game}:a lb:{game}:a:info lb:{game}:b lb:{game}:b:info sum 1 1
-- include: lock/shared/mutex.lua leaderboard/shared/write.lua

-- defined turns nan into 0, as ZUNIONSTORE does, and minus zero too.
local function defined(score)
  return score == score and score ~= 0 and score or 0
end

-- begins_board tells whether a board's keys seem to begin at keys[at].
local function begins_board(keys, at)
  return keys[at + 1] == keys[at] .. ':info' or redis.call('TYPE', keys[at + 1]).ok == 'hash'
end

-- size_of_missing returns the number of keys of a source that was never made, and so does not say if its ranks are dense.
-- left counts the sources from this one on. If only some of them are dense, the start of the next one decides.
local function size_of_missing(keys, at, left, default)
  local dense = #keys - at + 1 - 2 * left
  if dense <= 0 then return 2 end
  if dense >= left then return 3 end
  return begins_board(keys, at + 2) and 2 or begins_board(keys, at + 3) and 3 or default
end

local aggregate, weights = ARGV[1], {}
local bad = needs(distinct(KEYS), 'a key is named twice')
  or needs(aggregate == 'sum' or aggregate == 'min' or aggregate == 'max', 'aggregate must be sum, min or max')
if bad then return bad end
for i = 2, #ARGV do
  weights[i - 1] = score_of_text(ARGV[i])
  bad = needs(weights[i - 1] and weights[i - 1] - weights[i - 1] == 0, 'a weight must be a number')
  if bad then return bad end
end
local dest, size = open_board(KEYS, 1, true)
if not dest then return size end
local at, sources, plain, total = size + 1, {}, not dest.scores and not dest.first, 0
board_total(dest)
while at <= #KEYS do
  local b, n = open_board(KEYS, at)
  if not b then return n end
  if not b.ranks then n = size_of_missing(KEYS, at, #weights - #sources, size) end
  sources[#sources + 1], at, total = b, at + n, total + board_total(b)
  plain = plain and not b.first and not b.meta
end
bad = needs(#sources > 0 and #sources == #weights and at == #KEYS + 1, 'the keys of each source, and one weight for each')
if bad then return bad end
for i, b in ipairs(sources) do
  local best = b.high == (weights[i] > 0) and 'max' or 'min'
  if #sources > 1 and weights[i] ~= 0 and aggregate ~= best and (tonumber(all_options(b.info)[6]) or 0) > 0 then
    return refuse_capped(b, 'aggregate ' .. aggregate)
  end
end
if not plain and total > MAX_BATCH then
  return redis.error_reply('TOOMANY members to merge: ' .. total .. ', at most 1000 unless all boards are plain')
end

local o = get_options(dest)
on_keys(dest, 'DEL')
put_options(dest, unpack(o))
local names, scores, meta, cap = {}, {}, {}, tonumber(o[4]) or 0
if plain then
  local args = {}
  for i = 1, #sources do args[i] = sources[i].z end
  args[#args + 1] = 'WEIGHTS'
  for i = 1, #weights do args[#args + 1] = show(weights[i]) end
  args[#args + 1], args[#args + 2] = 'AGGREGATE', aggregate
  total = redis.call('ZUNIONSTORE', dest.z, #sources, unpack(args))
  protect(dest.z)
  if cap > 0 and total > cap then
    total = total - redis.call('ZREMRANGEBYRANK', dest.z, dest.high and 0 or int(cap), dest.high and int(-cap - 1) or -1)
  end
else
  for i = 1, #sources do
    local rows = add_rows(sources[i], {}, range(sources[i], 0, -1), 0)
    for row = 1, #rows, 4 do
      local member, score = rows[row + 1], defined(score_of_text(rows[row + 2]) * weights[i])
      local old = scores[member]
      if not old then
        names[#names + 1] = member
      elseif aggregate == 'sum' then
        score = old + score
      else
        score = math[aggregate](old, score)
      end
      scores[member] = defined(score)
      meta[member] = meta[member] or rows[row + 3]
    end
  end
  for i = 1, #names do put(dest, names[i], scores[names[i]]) end
  total = #names
  if cap > 0 and total > cap then
    for _, member in ipairs(take_out(dest, worst(dest, total - cap))) do meta[member] = nil end
    total = cap
  end
  for i = 1, #names do
    if meta[names[i]] then put_meta(dest, names[i], meta[names[i]]) end
  end
end
if o[5] ~= '0' then expire_board(dest, tonumber(o[5])) end
return total
