#!lua name=cms
-- Count-min sketches (Cormode and Muthukrishnan, 2005), with the commands, hashes and formats of RedisBloom.
-- Buffer 1 has `depth` rows of `width` 32-bit counters. The fields high and low are the halves of the total count.

local module = redis.register_module{name = 'bf', version = 80800, category = 'cms'}
local check, murmur2 = module.check, module.murmur2

local MAX_COUNT, MERGE_BLOCK = 2 ^ 32 - 1, 8192

local Sketch = module.type{
  name = 'CMSk-TYPE', version = 1, fields = {'width', 'depth', 'high', 'low'},
  rdb = {
    version = 0,
    save = function(s, write) write('iiqs', s.width, s.depth, s.high, s.low, s:buffer(1)) end,
    load = function(s, read)
      s.width, s.depth, s.high, s.low = read('iiq')
      s:buffer(1):set(read('s'))
      check(s.width >= 1 and s.depth >= 1 and s:buffer(1):size() == s.width * s.depth * 4, 'wrong dimensions')
    end,
  },
}

local function open(key) return check(Sketch.open(key), 'CMS: key does not exist') end

local function halves(n) return math.floor(n / 2 ^ 32) % 2 ^ 32, n % 2 ^ 32 end

local function create(key, width, depth)
  local sketch, other = Sketch.find(key)
  check(not sketch and not other, 'CMS: key already exists')
  check(width >= 1, 'CMS: invalid width')
  check(depth >= 1, 'CMS: invalid depth')
  sketch = Sketch.create(key)
  sketch.width, sketch.depth = width, depth
  sketch:buffer(1):resize(width * depth * 4)
  return module.OK
end

-- Adds to an item's counters, which saturate, and returns the lowest.
local function count(counters, width, depth, item, increment)
  local lowest = MAX_COUNT
  for row = 0, depth - 1 do
    local at = (row * width + murmur2(item, row) % width) * 4
    local n = counters:u32(at)
    if increment > 0 then
      n = n + increment
      if n > MAX_COUNT then n = MAX_COUNT end
      counters:set_u32(at, n)
    end
    if n < lowest then lowest = n end
  end
  return lowest
end

module.command{
  syntax = 'CMS.INITBYDIM key width:integer depth:integer',
  summary = 'Creates a count-min sketch of the given dimensions.',
  flags = {'fast'},
  errors = {width = 'CMS: invalid width', depth = 'CMS: invalid depth'},
  callback = create,
}

module.command{
  syntax = 'CMS.INITBYPROB key error:number probability:number',
  summary = 'Creates a count-min sketch that exceeds an error, as a share of the total, with the given probability.',
  flags = {'fast'},
  errors = {error = 'CMS: invalid overestimation value', probability = 'CMS: invalid prob value'},
  callback = function(key, share, probability)
    check(share > 0 and share < 1, 'CMS: invalid overestimation value')
    check(probability > 0 and probability < 1, 'CMS: invalid prob value')
    local _, exponent = math.frexp(probability) -- each row halves the probability
    return create(key, math.ceil(2 / share), 1 - exponent)
  end,
}

module.command{
  syntax = 'CMS.INCRBY key (item increment:integer)...',
  summary = 'Increases the counts of items in a count-min sketch.',
  flags = {'verbatim'},
  errors = {increment = 'CMS: Cannot parse number'},
  callback = function(key, items, increments)
    local sketch = open(key)
    local counters, width, depth, low = sketch:buffer(1), sketch.width, sketch.depth, sketch.low
    for i = 1, #items do
      local increment = increments[i]
      if increment < 0 then check(false, 'CMS: Number cannot be negative') end
      local n = count(counters, width, depth, items[i], increment)
      items[i] = n < MAX_COUNT and n or {err = 'CMS: INCRBY overflow'}
      if low + increment <= MAX_COUNT then
        low = low + increment
      else
        sketch.high, low = module.add64(sketch.high, low, halves(increment))
      end
    end
    sketch.low = low
    return items
  end,
}

module.command{
  syntax = 'CMS.QUERY key item...',
  summary = 'Returns upper bounds for the counts of items in a count-min sketch.',
  flags = {'no-writes'},
  callback = function(key, items)
    local sketch = open(key)
    local counters, width, depth = sketch:buffer(1), sketch.width, sketch.depth
    for i = 1, #items do items[i] = count(counters, width, depth, items[i], 0) end
    return items
  end,
}

-- Fills sums with the weighted sums of the counters from an offset on.
local function sum_block(buffers, weights, offset, sums)
  for i, buffer in ipairs(buffers) do
    local counters, weight = buffer:array('u32', offset, #sums), weights and weights[i] or 1
    if i == 1 and weight == 1 then
      sums:copy(counters)
    else
      if i == 1 then sums:bxor(sums) end -- clears them
      check(pcall(sums.add, sums, counters, weight), 'CMS: MERGE overflow')
    end
  end
end

module.command{
  syntax = 'CMS.MERGE destination:key numkeys:count source:readkey... [WEIGHTS weight:integer...]',
  summary = 'Replaces a count-min sketch by the weighted sum of others.',
  errors = {numkeys = 'CMS: Number of keys must be positive', weight = 'CMS: invalid weight value',
    syntax = 'CMS: wrong number of keys', arity = 'CMS: wrong number of keys'},
  callback = function(key, sources, weights)
    local sketch, buffers, high, low, subtracts = open(key), {}, 0, 0, false
    check(not weights or #weights == #sources, 'CMS: wrong number of keys/weights')
    for i, name in ipairs(sources) do
      local source = open(name)
      check(source.width == sketch.width and source.depth == sketch.depth, 'CMS: width/depth is not equal')
      buffers[i] = source:buffer(1)
      subtracts = subtracts or weights and weights[i] < 0
      high, low = module.add64(high, low, module.mul64(source.high, source.low, halves(weights and weights[i] or 1)))
    end
    local counters = sketch.width * sketch.depth
    -- With a negative weight, a partial sum may leave the range of a counter. The target may be one of the sources.
    local sums = module.array(subtracts and 'i64' or 'u32', math.min(MERGE_BLOCK, counters))
    for first = 0, counters - 1, MERGE_BLOCK do
      if counters - first < #sums then sums = sums:slice(1, counters - first) end
      sum_block(buffers, weights, first * 4, sums)
      check(not subtracts or sums:min() >= 0 and sums:max() <= MAX_COUNT, 'CMS: MERGE overflow')
      sketch:buffer(1):array('u32', first * 4, #sums):copy(sums)
    end
    sketch.high, sketch.low = high, low
    return module.OK
  end,
}

module.command{
  syntax = 'CMS.INFO key',
  summary = 'Returns the width, depth and total count of a count-min sketch.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local s = open(key)
    return {ordered = {{ok = 'width'}, s.width, {ok = 'depth'}, s.depth, {ok = 'count'}, {int64 = {s.high, s.low}}}}
  end,
}
