#!lua name=m
-- Valid code that resembles the mistakes of module_arguments.lua.
local module = redis.register_module{} --> redis: register_module

-- Lists of options that grow.
local APPENDED, INSERTED, PASSED, NESTED = {'[NX]'}, {'[NX]'}, {'[NX]'}, {'[NX]'}
local function extend(list) list[#list + 1] = '[XX]' end
local holder = {list = NESTED}
APPENDED[2] = '[XX]'
redis.lua.table.insert(INSERTED, '[XX]') --> redis: redis.lua
extend(PASSED)
extend(holder.list)
module.command{syntax = 'M.A', options = APPENDED, callback = function(o) return o.xx end}
module.command{syntax = 'M.B', options = INSERTED, callback = function(o) return o.xx end}
module.command{syntax = 'M.C', options = PASSED, callback = function(o) return o.xx end}
module.command{syntax = 'M.D', options = NESTED, callback = function(o) return o.xx end}

-- Helpers that change the description, or choose among declarations.
local function keyed(d)
  d.syntax = d.syntax .. ' key'
  module.command(d)
end
keyed{syntax = 'M.E', callback = function(key) return key end}
local function either(name, callback, pair)
  if pair then return module.command{syntax = name .. ' a b', callback = callback} end
  module.command{syntax = name .. ' a', callback = callback}
end
either('M.F', function(a, b) return a, b end, true)
either('M.G', function(a) return a end)

-- Callbacks that serve several commands, or leave arguments to merge.
local function range(key, min, max, limit) return key, min, max, limit end
module.command{syntax = 'M.H key min max [LIMIT limit]', callback = range}
module.command{syntax = 'M.I key max min', callback = range}
local function count(key, step) return key, step end
module.command{syntax = 'M.J key', callback = count}
module.command{syntax = 'M.K key', callback = function(key) return count(key, 2) end}
module.command{syntax = 'M.L key a b', callback = function(...) return ... end}
module.command{syntax = 'M.M term limit', callback = function(term) return term end,
  merge = function(parts, _, limit) return parts, limit end}
module.command{syntax = 'M.N term', callback = function(term) return term end, merge = function(parts) return parts end}
local function flagged(o) return o.nx or o.internal end
module.command{syntax = 'M.O', options = {'[NX]'}, callback = flagged}
module.command{syntax = 'M.P', callback = function() return flagged{internal = true} end}

-- Rows.
local function convert(rows, member)
  local _, score, at = rows:get(member) -- the old version has one more column
  rows:set(member, score, at)
end
local Board = module.type{name = 'board', version = 2, upgrade = function(board) convert(board.rows, 'a') end, tables = {
  rows = {columns = {'member:string', 'score:number', 'at:integer'}, key = 'member',
    indexes = {ranked = {'-score'}, both = {'score', 'at'}}},
  seen = {columns = {'member:string'}, key = 'member'},
}}
module.command{syntax = 'M.Q key', callback = function(key)
  local board = Board.create(key)
  local rows, index = board.rows, key == 'a' and board.rows.ranked or board.rows.both
  rows:set(rows.ranked:at(1))
  rows:set('b', rows:get('a'))
  local at = rows:get('a')
  local n, score, when = 1, rows:get('a')
  local seen = board.seen:get('a')
  local other = board.seen
  if n then other = rows end
  other:set('a', 1, 2)
  return at, score, when, seen, index:first(1, 2, 'a'), rows.ranked:last(1, 'a'), rows.ranked:slice(1, 2, true, key, 'at')
end}
