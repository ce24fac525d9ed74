#!lua name=array_read
-- The commands that read an array by index.

local module = redis.register_module{name = 'array', version = 80800, category = 'array'}
local check, null = module.check, module.null
local array = redis.require('array')
local open, END, cursor, highest = array.Array.open, array.END, array.cursor, array.highest
local less, plus, minus, slot, index_of = array.less, array.plus, array.minus, array.slot, array.index_of
local parse_slot, parse_range, index_reply = array.parse_slot, array.parse_range, array.index_reply

local MAX_RANGE, NULL_BYTES = 1000000, 16
local SLICE, MAX_SPARSE = 4096, 10 -- Redis's defaults

module.command{
  syntax = 'ARGET key index',
  summary = 'Returns the value at an index of an array.',
  flags = {'no-writes', 'fast'},
  callback = function(key, index)
    local a, at = open(key), parse_slot(index)
    return a and a:map(1):get(at)
  end,
}

module.command{
  syntax = 'ARMGET key index...',
  summary = 'Returns the value, or null, for each of several indexes of an array.',
  flags = {'no-writes', 'fast'},
  callback = function(key, list)
    local a = open(key)
    local elements = a and a:map(1)
    for k = 1, #list do
      local at = parse_slot(list[k])
      list[k] = elements and elements:get(at) or null
    end
    return list
  end,
}

-- Returns the value or null for each of the n indexes that end at `high`. The array may be nil.
local function window(a, high, n, reverse)
  local low, slots, values = plus(high, 1 - n), nil, nil
  if a then
    local elements, from, to = a:map(1), slot(low), slot(high)
    if elements:count(from, to) == n then return elements:values(from, to, n, reverse) end
    slots, values = elements:range(from, to, n, reverse)
  else
    slots, values = {}, {}
  end
  if n == 0 then return values end
  module.charge((n - #values) * NULL_BYTES)
  local list = {}
  for k = 1, n do list[k] = null end
  for k = 1, #slots do
    local offset = minus(index_of(slots[k]), low)
    list[reverse and n - offset or offset + 1] = values[k]
  end
  return list
end

module.command{
  syntax = 'ARGETRANGE key start end',
  summary = 'Returns the value, or null, for every index in a range of an array.',
  flags = {'no-writes'},
  callback = function(key, from, to)
    local low, high, reverse = parse_range(from, to)
    local a, span = open(key), minus(high, low)
    check(less(span, MAX_RANGE), 'ERR range exceeds maximum of 1000000 items')
    return window(a, high, span + 1, reverse)
  end,
}

module.command{
  syntax = 'ARSCAN key start end [LIMIT limit:int64]',
  summary = 'Returns the indexes and values in a range of an array, without its gaps.',
  flags = {'no-writes'},
  errors = {limit = 'ERR value is not an integer or out of range', arity = "ERR wrong number of arguments for 'arscan' command"},
  callback = function(key, from, to, limit)
    local low, high, reverse = parse_range(from, to)
    check(not limit or limit > 0, 'ERR LIMIT must be positive')
    local a = open(key)
    if not a then return {} end
    local elements = a:map(1)
    local slots, list = elements:range(slot(low), slot(high), limit and math.min(tonumber(limit), elements:count()), reverse)
    for k = 1, #list do list[k] = {index_reply(index_of(slots[k])), list[k]} end
    return list
  end,
}

module.command{
  syntax = 'ARLASTITEMS key count:int64 [REV]',
  summary = "Returns the values before an array's cursor, oldest first, or with REV newest first.",
  flags = {'no-writes'},
  errors = {count = 'ERR invalid COUNT'},
  callback = function(key, count, reverse)
    local a = count > 0 and open(key)
    if not a then return {} end
    local n, at = math.min(tonumber(count), a:map(1):count()), cursor(a)
    if not less(at, n) then return window(a, plus(at, -1), n, reverse) end
    local first, second = window(a, highest(a:map(1)), n - at, reverse), at > 0 and window(a, at - 1, at, reverse) or {}
    if reverse then first, second = second, first end
    for k = 1, #second do first[n - #second + k] = second[k] end
    return first
  end,
}

local function length_reply(a) return index_reply(plus(highest(a:map(1)), 1)) end

module.command{
  syntax = 'ARLEN key',
  summary = 'Returns one more than the highest index of an array.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local a = open(key)
    return a and length_reply(a) or 0
  end,
}

module.command{
  syntax = 'ARCOUNT key',
  summary = 'Returns how many values an array has.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local a = open(key)
    return a and a:map(1):count() or 0
  end,
}

module.command{
  syntax = 'ARNEXT key',
  summary = "Returns an array's cursor, or null if it has passed the last possible index.",
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local a = open(key)
    local at = a and cursor(a) or 0
    return at ~= END and index_reply(at) or nil
  end,
}

-- Counts the blocks of SLICE indexes that are in use. Redis stores an array that way, and its clients expect these statistics.
local function count_slices(elements)
  local sparse, dense, rank = {slices = 0, values = 0}, {slices = 0, values = 0}, 1
  local count = elements:count()
  if highest(elements) == count - 1 then -- without gaps, all slices but the last are full
    dense.values = count - count % SLICE
    dense.slices, rank = dense.values / SLICE, dense.values + 1
  end
  while rank <= count do
    local i = index_of((elements:at(rank)))
    local n = elements:count(nil, slot(plus(i, SLICE - 1 - array.modulo(i, SLICE)))) - rank + 1
    local kind = n > MAX_SPARSE and dense or sparse
    kind.slices, kind.values, rank = kind.slices + 1, kind.values + n, rank + n
  end
  return sparse, dense
end

local function mean_size(kind) return {double = kind.values / math.max(kind.slices, 1)} end

module.command{
  syntax = 'ARINFO key [FULL]',
  summary = 'Returns the count, length and cursor of an array, and how its values are spread.',
  flags = {'no-writes'},
  callback = function(key, full)
    local a = check(open(key), 'ERR no such key')
    local at, sparse, dense = cursor(a), count_slices(a:map(1))
    local slices = sparse.slices + dense.slices
    local info = {'count', a:map(1):count(), 'len', length_reply(a), 'next-insert-index', at == END and 0 or index_reply(at),
      'slices', slices, 'directory-size', slices, 'super-dir-entries', 0, 'slice-size', SLICE}
    if not full then return {ordered = info} end
    local more = {'dense-slices', dense.slices, 'sparse-slices', sparse.slices, 'avg-dense-size', mean_size(dense),
      'avg-dense-fill', {double = math.min(dense.slices, 1)}, 'avg-sparse-size', mean_size(sparse)}
    for k = 1, #more do info[#info + 1] = more[k] end
    return {ordered = info}
  end,
}
