#!lua name=multiboard
-- A leaderboard with several scores per member, such as gold, silver and bronze medals. Members are ranked by their first
-- score, highest first, then by the second, and so on, and finally by name.

local module = redis.register_module{name = 'multiboard', category = 'multiboard'}
local check = module.check

local MAX_SCORES = 16

local Board = module.type{
  name = 'multiboard', version = 1, fields = {'width'},
  tables = {rows = {columns = {'member:string', 'scores:numbers'}, key = 'member', indexes = {ranked = {'-scores'}}}},
}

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

module.command{
  syntax = 'MB.ADD key member score:number...',
  summary = 'Sets the scores of a member, and returns whether it is new.',
  callback = function(key, member, scores)
    local added = open_to_write(key, #scores).rows:set(member, scores)
    module.notify('mb.add', key)
    return added
  end,
}

module.command{
  syntax = 'MB.INCRBY key member increment:number...',
  summary = 'Adds to the scores of a member, and returns them.',
  callback = function(key, member, increments)
    local board = open_to_write(key, #increments)
    local scores = board.rows:get(member) or {}
    for i, increment in ipairs(increments) do
      scores[i] = (scores[i] or 0) + increment
      check(scores[i] == scores[i], 'ERR the resulting score is not a number')
    end
    board.rows:set(member, scores)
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
    for _, member in ipairs(names) do
      if board.rows:delete(member) then removed = removed + 1 end
    end
    if removed > 0 then module.notify('mb.rem', key) end
    if board.rows:count() == 0 then board:delete() end
    return removed
  end,
}

module.command{
  syntax = 'MB.SCORES key member',
  summary = 'Returns the scores of a member.',
  flags = {'no-writes', 'fast'},
  callback = function(key, member)
    local board = Board.open(key)
    local scores = board and board.rows:get(member)
    return scores and doubles(scores)
  end,
}

module.command{
  syntax = 'MB.RANK key member',
  summary = 'Returns the rank of a member; the best has 1.',
  flags = {'no-writes', 'fast'},
  callback = function(key, member)
    local board = Board.open(key)
    return board and board.rows.ranked:rank(member)
  end,
}

module.command{
  syntax = 'MB.RANGE key first:integer last:integer [WITHSCORES]',
  summary = 'Returns the members between two ranks; -1 is the last.',
  flags = {'no-writes'},
  callback = function(key, first, last, with_scores)
    local board = Board.open(key)
    if not board then return {} end
    if with_scores then return board.rows.ranked:slice(first, last) end
    return board.rows.ranked:slice(first, last, false, 'member')
  end,
}
