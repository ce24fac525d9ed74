#!lua name=m
local module = redis.register_module{} --> redis: register_module

-- Options in shared constants, and syntaxes that are put together.
local CONDITION = '[NX|XX]'
local SHARED = {CONDITION, '[EX seconds:integer' .. ' | KEEPTTL]'}
local GROUPS = {write = SHARED}
local PREFIX = 'M.'
module.command{syntax = 'M.A key', options = SHARED, callback = function(key, o) return key, o.nx, o.seconds end}
module.command{syntax = 'M.B key', options = SHARED, callback = function(key, o) return key, o.nxx end} --> undefined: no option 'nxx'
module.command{syntax = PREFIX .. 'C key', options = GROUPS.write, callback = function(key, o)
  return key, o.keeptl --> undefined: did you mean keepttl?
end}
for name, more in redis.lua.pairs{D = '[GT]', E = '[LT]'} do --> redis: redis.lua
  module.command{syntax = PREFIX .. name, options = {more}, callback = function(o)
    return o.gt, o.lt, o.eq --> undefined: no option 'eq'
  end}
end

-- Helper functions that declare commands.
local function command(name, arguments, callback, options)
  module.command{syntax = PREFIX .. name .. ' ' .. arguments, options = options, callback = callback}
end
local function described(d)
  d.flags = {'fast'}
  module.command(d)
end
command('F', 'key', function(key, o) return key, o.xxx end, SHARED) --> undefined: no option 'xxx'
command('G', 'key', function(key, o) return key, o end) --> extra-arguments: no argument for the parameter 'o' of the callback
command('H', 'key n:int', function() end) --> command: the type of n
described{syntax = 'M.I', options = SHARED, callback = function(o) return o.ex end} --> undefined: no option 'ex'

-- Parameters.
module.command{syntax = 'M.J key field', callback = function(key) return key end} --> extra-arguments: no parameter for field
module.command{syntax = 'M.K key', options = SHARED, callback = function(key) return key end} --> extra-arguments: for (options)
module.command{syntax = 'M.L key [PX ms:integer | KEEPTTL]', --> order: 'ms' of the callback receives PX|KEEPTTL
  callback = function(key, ms, keep) return key, ms, keep end}
module.command{syntax = 'M.M n:count item...', callback = function(n, items) return n, items end} --> extra-arguments: 'items'
module.command{syntax = 'M.N', options = {'[NX]'}, callback = function(nx) return nx end} --> order: receives all options
module.command{syntax = 'M.O term', callback = function(term) return term end, --> order: 'term' of merge receives (parts)
  merge = function(term) return term end}
module.command{syntax = 'M.P', callback = function() end, merge = function(parts, x) return parts, x end} --> extra-arguments: 'x' of merge

-- Columns.
local COLUMNS = {'member:string', 'score:number', 'at:integer'}
local Board
Board = module.type{name = 'board', tables = {
  rows = {columns = COLUMNS, key = 'member', indexes = {ranked = {'-score'}, named = {'member'}}},
  old = {columns = COLUMNS, key = 'member'},
}}
module.command{syntax = 'M.Q key', callback = function(key)
  local board = Board.open(key)
  if not board then board = Board.create(key) end
  local rows = board.rows
  rows:set('a', 1) --> arguments: set takes all columns of table rows (member, score, at), this call has 2 arguments
  board.old:set('a', 1, 2, 3) --> arguments: this call has 4 arguments
  rows:set('a', 1, 2, 3, unpack{}) --> arguments: this call has 4 arguments
  rows:get() --> arguments: get takes the key of table rows (member)
  rows:delete('a', 1) --> extra-arguments: only the key
  local a, b, c = rows:get('a') --> extra-arguments: without its key (score, at), too few for 3 variables
  local member, score = rows:get('a') --> order: so 'score' receives at
  score, member = rows.ranked:at(1) --> order: so 'score' receives member
  a, b, c, board.rows = rows.ranked:at(1) --> extra-arguments: too few for 4 variables
  rows.ranked:first(1, 'a', 2) --> arguments: index ranked sorts (score, member), this call has 3 arguments
  rows.named:last('a', 'b') --> arguments: index named sorts (member)
  rows.ranked:slice(1, 2, 'member') --> arguments: the boolean reverse
  return a, b, c, member, score, rows.ranked:slice(1, 2, false, 'member', 'scor') --> undefined: table rows has no 'scor'
end}
