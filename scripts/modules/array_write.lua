#!lua name=array_write
-- The commands that change an array. Those that take several values get the first one apart, so that a single value needs no list.

local module = redis.register_module{name = 'array', version = 80800, category = 'array'}
local check, notify = module.check, module.notify
local array = redis.require('array')
local open, create, END, cursor, seek, highest = array.Array.open, array.Array.create, array.END, array.cursor, array.seek, array.highest
local less, plus, minus, modulo, slot = array.less, array.plus, array.minus, array.modulo, array.slot
local parse_index, parse_slot, index_reply, SMALL, encode = array.parse_index, array.parse_slot, array.index_reply, array.SMALL, module.key

-- Stores values at consecutive indexes, and returns how many of those were empty.
local function put(elements, at, value, more)
  local added = elements:set(slot(at), value) and 1 or 0
  if not more then return added end
  local small = at >= 0 and at < SMALL - #more
  for k = 1, #more do
    if elements:set(small and encode(at + k) or slot(plus(at, k)), more[k]) then added = added + 1 end
  end
  return added
end

local function fits(at, more) return at >= 0 or less(more and #more or 0, minus(END, at)) end

local function parse_slots(words)
  for k = 1, #words do words[k] = parse_slot(words[k]) end
  return words
end

module.command{
  syntax = 'ARSET key:writekey index value [more...]',
  summary = 'Stores values in an array from an index on, and returns how many of those indexes were empty.',
  flags = {'fast', 'verbatim'},
  callback = function(key, index, value, more)
    local at = parse_index(index)
    if more then check(fits(at, more), 'ERR array index overflow') end
    local added = put((open(key) or create(key)):map(1), at, value, more)
    notify('arset', key)
    return added
  end,
}

module.command{
  syntax = 'ARMSET key:writekey (index value)...',
  summary = 'Stores each value at its own index of an array, and returns how many of those were empty.',
  flags = {'fast', 'verbatim'},
  callback = function(key, indexes, values)
    local slots, added = parse_slots(indexes), 0
    local elements = (open(key) or create(key)):map(1)
    for k = 1, #slots do
      if elements:set(slots[k], values[k]) then added = added + 1 end
    end
    notify('armset', key)
    return added
  end,
}

local function after_removal(event, key, a, removed)
  if removed > 0 then notify(event, key) end
  if a:map(1):count() == 0 then a:delete() end
  return removed
end

module.command{
  syntax = 'ARDEL key:writekey index...',
  summary = 'Empties indexes of an array, and returns how many had a value.',
  flags = {'fast', 'verbatim', 'allow-oom'},
  callback = function(key, indexes)
    local slots, a, removed = parse_slots(indexes), open(key), 0
    if not a then return 0 end
    for k = 1, #slots do
      if a:map(1):delete(slots[k]) then removed = removed + 1 end
    end
    return after_removal('ardel', key, a, removed)
  end,
}

module.command{
  syntax = 'ARDELRANGE key:writekey (start end)...',
  summary = 'Empties ranges of an array, and returns how many values they had.',
  flags = {'verbatim', 'allow-oom'},
  callback = function(key, lows, highs)
    for k = 1, #lows do lows[k], highs[k] = array.parse_range(lows[k], highs[k]) end
    local a, removed = open(key), 0
    if not a then return 0 end
    for k = 1, #lows do removed = removed + a:map(1):delete_range(slot(lows[k]), slot(highs[k])) end
    return after_removal('ardelrange', key, a, removed)
  end,
}

module.command{
  syntax = 'ARINSERT key:writekey value [more...]',
  summary = "Stores values at an array's cursor, advances it, and returns the last index used.",
  flags = {'fast', 'verbatim'},
  callback = function(key, value, more)
    local a = open(key) or create(key)
    local at = cursor(a)
    if at < 0 then check(fits(at, more), 'ERR insert index overflow') end
    put(a:map(1), at, value, more)
    if more then at = plus(at, #more) end
    seek(a, plus(at, 1))
    notify('arinsert', key)
    return index_reply(at)
  end,
}

module.command{
  syntax = 'ARSEEK key:writekey index',
  summary = "Moves an array's cursor. Returns 0 if the key does not exist.",
  flags = {'fast', 'verbatim', 'allow-oom'},
  callback = function(key, index)
    local at, a = array.parse_unsigned(index), open(key)
    if not a then return 0 end
    seek(a, at)
    notify('arseek', key)
    return 1
  end,
}

-- Moves the newest values of a ring to the indexes from 0 on, oldest first, and removes all others. It keeps at most `size`, and none
-- from before a gap. Returns the new cursor.
local function straighten(elements, at, length, size)
  local kept, i = {}, at == 0 and plus(length, -1) or modulo(plus(at, -1), length)
  for k = 1, math.min(tonumber(size), elements:count()) do
    kept[k] = elements:get(slot(i))
    if not kept[k] then break end
    i = plus(i == 0 and length or i, -1)
  end
  elements:delete_range(slot(#kept))
  for k = 1, #kept do elements:set(slot(k - 1), kept[#kept + 1 - k]) end
  return #kept
end

module.command{
  syntax = 'ARRING key:writekey size:int64 value [more...]',
  summary = 'Like ARINSERT, but the cursor returns to 0 at a size, so that new values replace the oldest.',
  flags = {'verbatim'},
  errors = {size = 'ERR invalid size'},
  callback = function(key, size, value, more)
    size = array.narrow(size)
    check(size > 0, 'ERR size must be positive')
    local old, at, last = open(key), 0, nil
    local a = old or create(key)
    local elements = a:map(1)
    if old then
      local length = plus(highest(elements), 1)
      at = cursor(a)
      if size ~= length and (less(size, length) or at ~= 0 and less(at, length)) then at = straighten(elements, at, length, size) end
    end
    local small = size < SMALL and at >= 0 and at < SMALL
    for k = 0, more and #more or 0 do
      last = small and at % size or modulo(at, size)
      elements:set(small and encode(last) or slot(last), k == 0 and value or more[k])
      at = small and last + 1 or plus(last, 1)
    end
    seek(a, at)
    notify('arring', key)
    return last
  end,
}
