#!lua name=kinds
local module = redis.register_module{} --> redis: register_module
local T
local timer = redis.register_timer{name = 'later', callback = function() --> redis: register_timer
  module.notify('due', 'k')
  redis.call('FCALL', 'f', 0) --> callback: FCALL cannot be called in a trigger or job (only in: wake)
  return module.woken() --> callback: module.woken cannot be called in a trigger or job (only in: a module's command)
end}
local started = module.now() --> callback: module.now cannot be called in a library's top level (only in: a module's command, a function,

local function announce(key)
  redis.call('PUBLISH', 'changed', key) --> callback: a function, a trigger or job, wake); it gets here from line 14
end
local function finish(key) announce(key) end

-- A function for several kinds of code may tell them apart.
local function store(value, key, others)
  value.n = 1
  if key then module.notify('stored', key) end
  for _, other in ipairs(others) do T.open(other) end
  return key and module.db()
end

local function restore(value, loud)
  if loud then module.notify('restored', 'k') end --> callback: module.notify cannot be called in an rdb callback
  value.n = started
end

local function size() return module.user() end --> callback: in a library's top level
local shared = {size = size()}
function shared.touch(key) if key then T.open(key) end end

T = module.type{name = 'ninechars', fields = {'n'},
  wake = function(value, _, key)
    finish(key)
    store(value, key, {})
    T.create('other')
    timer.after(key, 1)
    redis.call('SET', 'fixed', redis.call('FCALL', 'f', 1, key))
    module.resume(1) --> callback: module.resume cannot be called in wake (only in: upgrade)
    module.block(0) --> callback: module.block cannot be called in wake
  end,
  upgrade = function(value, from)
    if from == 1 then finish('k') end
    store(value, nil, {})
    shared.touch(nil)
    timer.cancel('k') --> callback: timer.cancel cannot be called in upgrade
    redis.json.get(from) --> callback: redis.json.get cannot be called in upgrade --> redis: redis.json
    module.resume(1)
    pcall(function() return T.open('k') end)
  end,
  rdb = {
    save = function(_, write) write('i', module.now()) end,
    load = function(value, read) restore(value, read('i') > 0) end,
    copy = function(_, key) if key then T.find(key) end end, --> callback: Type.find cannot be called in an rdb callback
  },
}

module.command{syntax = 'K.A key', flags = {'blocking'}, callback = function(key)
  store(T.create(key), key, {})
  finish(key)
  redis.pcall('fcall_ro', 'f', 0) --> callback: FCALL cannot be called in a module's command
  return module.block(0)
end}

redis.register_function('f', function(keys)
  T.open(keys[1])
  return module.forward('GET', keys[1]) --> callback: module.forward cannot be called in a function
end)
