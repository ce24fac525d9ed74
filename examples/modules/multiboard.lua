#!lua name=multiboard
-- A leaderboard with several scores per member, such as gold, silver and bronze medals. Members are ranked by their first
-- score, highest first, then by the second, and so on, and finally by name.

local module = redis.register_module{name = 'multiboard', category = 'multiboard'}
local check = module.check

-- Map ORDER has one key for each member: its negated scores and its name. Map MEMBERS finds that key by the name.
local ORDER, MEMBERS = 1, 2
local MAX_SCORES = 16

local Board = module.type{name = 'multiboard', version = 1, fields = {'width'}}

local function encode(member, scores)
  local n = #scores
  for i = 1, n do scores[i] = -scores[i] end
  scores[n + 1] = member
  return module.key(unpack(scores))
end

-- Returns the member of a key, and its scores.
local function decode(key)
  local scores = {module.unkey(key)}
  local member = table.remove(scores)
  for i = 1, #scores do scores[i] = 0 - scores[i] end -- unlike negation, this does not turn 0 into -0
  return member, scores
end

local function doubles(scores)
  for i = 1, #scores do scores[i] = {double = scores[i]} end
  return scores
end

-- The first member decides how many scores a board has.
local function open_to_write(key, width)
  local board = Board.open(key)
  if not board then
    check(width <= MAX_SCORES, 'ERR too many scores')
    board = Board.create(key)
    board.width = width
  end
  if board.width ~= width then check(false, 'ERR this board has ' .. board.width .. ' scores per member') end
  return board
end

-- Returns whether the member is new.
local function place(board, member, scores)
  local order, members = board:map(ORDER), board:map(MEMBERS)
  local old, new = members:get(member), encode(member, scores)
  if old then order:delete(old) end
  order:set(new, '')
  return members:set(member, new)
end

local function find(key, member)
  local board = Board.open(key)
  return board and board:map(MEMBERS):get(member), board
end

module.command{
  syntax = 'MB.ADD key member score:number...',
  summary = 'Sets the scores of a member, and returns whether it is new.',
  callback = function(key, member, scores)
    local added = place(open_to_write(key, #scores), member, scores)
    module.notify('mb.add', key)
    return added
  end,
}

module.command{
  syntax = 'MB.INCRBY key member increment:number...',
  summary = 'Adds to the scores of a member, and returns them.',
  callback = function(key, member, increments)
    local board = open_to_write(key, #increments)
    local old = board:map(MEMBERS):get(member)
    local scores = old and select(2, decode(old)) or {}
    for i, increment in ipairs(increments) do
      scores[i] = (scores[i] or 0) + increment
      check(scores[i] == scores[i], 'ERR the resulting score is not a number')
    end
    place(board, member, {unpack(scores)})
    module.notify('mb.incrby', key)
    return doubles(scores)
  end,
}

module.command{
  syntax = 'MB.REM key member...',
  summary = 'Removes members, and returns how many existed.',
  flags = {'allow-oom'},
  callback = function(key, names)
    local board, removed = Board.open(key), 0
    if not board then return 0 end
    local members = board:map(MEMBERS)
    for _, member in ipairs(names) do
      local old = members:get(member)
      if old then
        board:map(ORDER):delete(old)
        members:delete(member)
        removed = removed + 1
      end
    end
    if removed > 0 then module.notify('mb.rem', key) end
    if members:count() == 0 then board:delete() end
    return removed
  end,
}

module.command{
  syntax = 'MB.SCORES key member',
  summary = 'Returns the scores of a member.',
  flags = {'no-writes', 'fast'},
  callback = function(key, member)
    local place_key = find(key, member)
    return place_key and doubles(select(2, decode(place_key)))
  end,
}

module.command{
  syntax = 'MB.RANK key member',
  summary = 'Returns the rank of a member; the best has 1.',
  flags = {'no-writes', 'fast'},
  callback = function(key, member)
    local place_key, board = find(key, member)
    return place_key and (board:map(ORDER):rank(place_key))
  end,
}

module.command{
  syntax = 'MB.RANGE key first:integer last:integer [WITHSCORES]',
  summary = 'Returns the members between two ranks; -1 is the last.',
  flags = {'no-writes'},
  callback = function(key, first, last, with_scores)
    local board = Board.open(key)
    local rows = board and board:map(ORDER):slice(first, last) or {}
    for i, place_key in ipairs(rows) do
      local member, scores = decode(place_key)
      rows[i] = with_scores and {member, doubles(scores)} or member
    end
    return rows
  end,
}
