#!lua name=timers
-- Keys that call a function after a delay, once or repeatedly. It is a port of the C module redis-timer, with which it exchanges values and
-- replicated commands. The function runs as the library's owner, so a user who may call TIMER.NEW can have any function called.

local module = redis.register_module{name = 'timer', version = 1, category = 'timer'}
local check = module.check

local WRONG_TYPE, ARITY = 'ERR wrong type', "ERR wrong number of arguments for 'timer.new' command"
local INTERVAL, NUMKEYS = 'ERR invalid interval', 'ERR invalid numkeys'

-- The field words has the function's keys and then its arguments. As one string they take far less memory than in a map.
local function words_of(timer) return cmsgpack.unpack(timer.words) end

local function start(timer) timer:wake_at(math.min(module.now() + timer.interval, 2 ^ 53)) end
local function remaining(timer) return math.max(timer:deadline() - module.now(), 0) end

local Timer = module.type{
  name = 'timer-tzw', fields = {'name:string', 'words:string', 'interval', 'loop', 'numkeys'},
  wake = function(timer)
    local name, numkeys, words = timer.name, timer.numkeys, words_of(timer)
    if timer.loop == 1 then start(timer) else timer:delete() end -- first, because the function may kill or replace its timer
    redis.pcall('FCALL', name, numkeys, unpack(words)) -- as in the original, a failure is not retried
  end,
  rdb = {
    version = 1,
    save = function(timer, write)
      local words = words_of(timer)
      write('i', #words)
      for _, word in ipairs(words) do write('s', word) end
      write('ksi', timer.name, timer.numkeys)
      if timer.loop == 1 then write('ii', timer.interval, 1) else write('ri', remaining(timer), 0) end
    end,
    load = function(timer, read)
      local words, _ = {}, nil
      for i = 1, read('i') do words[i] = read('s') end
      _, timer.name, timer.numkeys, timer.interval, timer.loop = read('ssiii') -- the first is the name of the key
      check(timer.numkeys >= 0 and timer.numkeys <= #words, NUMKEYS)
      check(timer.loop == 0 and timer.interval >= 0 or timer.loop == 1 and timer.interval > 0, INTERVAL)
      timer.words = cmsgpack.pack(words)
      start(timer)
    end,
  },
}

local function open(key)
  local timer, other = Timer.find(key)
  check(not other, WRONG_TYPE)
  return timer
end

module.command{
  syntax = 'TIMER.NEW key function milliseconds:integer [LOOP] numkeys [word...]',
  summary = 'Replaces a key by a timer. Returns 0 if it was a timer, and otherwise 1.',
  flags = {'verbatim', 'run-as-owner'}, -- so that the caller needs no permission for DEL
  errors = {milliseconds = INTERVAL, arity = ARITY},
  callback = function(key, name, interval, loop, numkeys, words)
    words = words or {}
    check(interval > 0, INTERVAL)
    numkeys = module.integer(numkeys) and tonumber(numkeys) -- not in the syntax, because the original reports a bad interval first
    check(numkeys and numkeys >= 0, NUMKEYS)
    check(numkeys <= #words, ARITY)
    local old, other = Timer.find(key)
    if old then old:delete() elseif other then redis.call('DEL', key) end
    local timer = Timer.create(key)
    timer.name, timer.interval, timer.loop, timer.numkeys = name, interval, loop and 1 or 0, numkeys
    timer.words = cmsgpack.pack(words)
    start(timer)
    return old and 0 or 1
  end,
}

module.command{
  syntax = 'TIMER.KILL key',
  summary = 'Removes a timer. Returns whether it existed.',
  flags = {'fast', 'allow-oom', 'verbatim'},
  callback = function(key)
    local timer = open(key)
    if timer then timer:delete() end
    return timer and 1 or 0
  end,
}

module.command{
  syntax = 'TIMER.INFO key',
  summary = 'Describes a timer.',
  flags = {'no-writes', 'fast'},
  varies = '[function name interval ms remaining left:ms]',
  callback = function(key)
    local timer = open(key)
    if not timer then return nil end
    local info = {'function', timer.name, 'interval', timer.interval, 'remaining', remaining(timer), 'loop', timer.loop == 1}
    for i, word in ipairs(words_of(timer)) do
      info[#info + 1], info[#info + 2] = i <= timer.numkeys and 'key' .. i or 'arg' .. i - timer.numkeys, word
    end
    return {ordered = info}
  end,
}
