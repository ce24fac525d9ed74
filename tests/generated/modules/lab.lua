#!lua name=lab
-- Commands with every form of syntax. Most reply with what the server has passed to their callback.
local module = redis.register_module{name = 'lab'}

local function show(v)
  if type(v) ~= 'table' then return v ~= v and 'nan' or tostring(v) end
  local shown = {}
  for i, element in ipairs(v) do shown[i] = show(element) end
  return '[' .. table.concat(shown, ' ') .. ']'
end

local function echo(...)
  local shown = {}
  for i = 1, select('#', ...) do shown[i] = show((select(i, ...))) end
  return table.concat(shown, ' ')
end

local function declare(syntax, flags, callback)
  -- @reply text (string) the arguments
  module.command{syntax = syntax, flags = flags, callback = callback or echo}
end

local READS = {'no-writes'}

declare('LAB.TYPES key text n:integer big:int64 x:number y:double how:MIN|it\'s|"*/\\')
declare('LAB.OPTIONS key [NX|XX] [EX seconds:integer | KEEPTTL] [LIMIT n:integer [OFFSET m:integer]] [GET [pattern]]', READS)
declare('LAB.MOVE from:key to:writekey <LEFT|RIGHT> <LEFT|RIGHT>')
declare('LAB.SIZE key [width:integer depth:integer] [label] [NX]')
declare('LAB.LISTS key [CH] item... [FIELDS (field n:integer)...] [TAG name AS value]... [BY by]...')
declare('LAB.UNION mode numkeys:count source:readkey... [STORE to:key]')
declare('LAB.PEEK mode key', READS)
declare('LAB|SET key value')
declare('LAB|GET key', READS)
declare('LAB.NAMES self in len to-string a-b a_b [COUNT] count')
declare('LAB.NOTHING', nil, function() return 'nothing' end)

module.command{
  syntax = 'LAB.NAMED key', options = {'[EX seconds:integer | KEEPTTL]', '[WITHCOUNT]'},
  summary = 'Has no header. */ RAN /* """ + RAN + """ \\N \r RAN \255',
  callback = function(_, o) return echo(o.seconds, o.keepttl, o.withcount) end,
}

-- Adds to a counter.
-- @arg n (integer) the amount */ RAN """
-- @reply total (count)
-- @error NEGATIVE the amount is below 0
declare('LAB.ADD key n:integer', nil, function(key, n)
  module.check(n >= 0, 'NEGATIVE the amount is below 0')
  return redis.call('INCRBY', key, n)
end)

-- @reply total (count)
declare('LAB|ADD n:integer key', nil, function(n, key) return redis.call('INCRBY', key, n) end)

-- @reply total (count)
-- @idempotent
declare('LAB.TOUCH key', nil, function(key) return redis.call('INCR', key) end)

module.command{
  syntax = 'LAB.TAKE key timeout:number', flags = {'blocking'},
  -- @reply nil the list has stayed empty
  -- @reply element (string)
  callback = function(key, timeout) return redis.call('LPOP', key) or module.block(timeout) end,
}

-- @reply yes (bool)
-- @reply no (bool)
-- @reply mean (number)
-- @reply big (int64)
-- @reply [absent] (string)
-- @reply rest... (count)
declare('LAB.VALUES key', READS, function()
  return {true, false, {double = 2.5}, module.integer('9007199254740993'), module.null, 1, 2}
end)

-- @reply rows[].name (string)
-- @reply rows[].score (number)
declare('LAB.MAP key', READS, function() return {ordered = {'10', {double = 0.5}, '9', {double = 1.5}}} end)

-- @reply members... (string)
declare('LAB.SET_OF key', READS, function() return {ordered_set = {'a'}} end)

-- @reply text (string)
module.command{syntax = 'LAB.ALL', flags = READS, callback = function() return 1 end, merge = function() return 'merged' end}

-- A function keeps its name, and the command LAB.PEEK gets another.
-- @reply text (string)
redis.register_function('lab_peek', function() return 'function' end)
