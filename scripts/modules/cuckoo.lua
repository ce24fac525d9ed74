#!lua name=cuckoo
-- Cuckoo filters (Fan et al., 2014), with the commands, hashes and formats of RedisBloom.
-- Buffer i is layer i: a power of two of buckets, each with `slots` one-byte fingerprints. 0 marks a free slot.

local module = redis.register_module{name = 'bf', version = 80800, category = 'cuckoo'}
local check, murmur64a = module.check, module.murmur64a

local default_capacity = module.parameter{name = 'cf-initial-size', type = 'integer', default = 1024}
local default_slots = module.parameter{name = 'cf-bucket-size', type = 'integer', default = 2}
local default_swaps = module.parameter{name = 'cf-max-iterations', type = 'integer', default = 20}
local default_expansion = module.parameter{name = 'cf-expansion-factor', type = 'integer', default = 1}
local max_layers = module.parameter{name = 'cf-max-expansions', type = 'integer', default = 32}

local MAX_CAPACITY, MAX_LAYERS, DUMP_HEADER, CHUNK = 2 ^ 30, 65535, '<I8I8I8I8HHH', 2 ^ 22
local MAX_COUNT, COMPACT_STEP, RELEASE_STEP, STRETCH, NEAR = 2 ^ 50, 2048, 2 ^ 17, 4096, 16
local NOT_FOUND, BAD_HEADER = 'ERR not found', 'Invalid header'
local ADDED, PRESENT, FULL = 1, 0, -1

local function power_of_two(n)
  local power = math.min(n, 1)
  while power < n do power = power * 2 end
  return power
end

local function within(n, least, most) return n >= least and n <= most end

local function set_header(filter, items, buckets, deletes, layers, slots, swaps, expansion)
  check(within(items, 0, MAX_COUNT) and within(deletes, 0, MAX_COUNT) and within(slots, 1, 255) and within(swaps, 1, 65535)
    and buckets >= 1 and buckets == power_of_two(buckets) and within(layers, 1, expansion > 0 and MAX_LAYERS or 1)
    and within(expansion, 0, 32768) and expansion == power_of_two(expansion), BAD_HEADER)
  filter.items, filter.buckets, filter.deletes = items, buckets, deletes
  filter.slots, filter.swaps, filter.expansion = slots, swaps, expansion
  return layers
end

local function layer_buckets(filter, i) return filter.buckets * filter.expansion ^ (i - 1) end

local function grow(filter)
  filter.layers = filter.layers + 1
  filter:buffer(filter.layers):resize(layer_buckets(filter, filter.layers) * filter.slots)
end

local Cuckoo = module.type{
  name = 'MBbloomCF', version = 1, fields = {'items', 'layers', 'slots', 'buckets', 'deletes', 'swaps', 'expansion',
    'draining'},
  rdb = {
    version = 4,
    save = function(f, write)
      write('iiiiiii', f.layers, f.buckets, math.min(f.items, MAX_COUNT), math.min(f.deletes, MAX_COUNT),
        f.slots, f.swaps, f.expansion)
      for i = 1, f.layers do write('is', layer_buckets(f, i), f:buffer(i)) end
    end,
    load = function(filter, read, version)
      check(version == 4, 'only version 4 is supported')
      local layers, buckets, items, deletes = read('iiii')
      filter.layers = set_header(filter, items, buckets, deletes, layers, read('iii'))
      for i = 1, layers do
        local n, data = read('is')
        check(n == layer_buckets(filter, i) and #data == n * filter.slots, 'a sub-filter has the wrong size')
        filter:buffer(i):set(data)
      end
    end,
  },
}

local function create(key, capacity, slots, swaps, expansion)
  local filter = Cuckoo.create(key)
  set_header(filter, 0, power_of_two(math.max(1, math.floor(capacity / slots))), 0, 1, slots, swaps or default_swaps(),
    power_of_two(expansion or default_expansion()))
  grow(filter)
  return filter
end

local function alternate(mark, bucket) return bit.bxor(bucket, mark * 0x5bd1e995) % 2 ^ 32 end

-- Returns an item's fingerprint, and a number that gives its first bucket modulo any layer's size.
local function hash(item)
  local high, low = murmur64a(item, 0, 0)
  return (high + low) % 255 + 1, low -- the 64 bits modulo 255, because 2^32 % 255 is 1
end

-- Returns the offset of the first slot that holds `wanted` in a fingerprint's bucket, or else in its alternate, or nil.
-- size is the layer's.
local function scan(layer, size, slots, wanted, mark, bucket)
  local at = bucket * slots % size
  local beyond = at + slots
  repeat
    if layer:u8(at) == wanted then return at end
    at = at + 1
  until at == beyond
  at = alternate(mark, bucket) * slots % size
  beyond = at + slots
  repeat
    if layer:u8(at) == wanted then return at end
    at = at + 1
  until at == beyond
end

-- Looks for `wanted` in every layer, in the newest first.
local function search(filter, wanted, mark, bucket)
  local slots, i = filter.slots, filter.layers
  repeat
    local layer = filter:buffer(i)
    local at = scan(layer, layer:size(), slots, wanted, mark, bucket)
    if at then return layer, at end
    i = i - 1
  until i == 0
end

-- Makes room in the last layer by moving fingerprints to their other bucket. It writes only if that succeeds.
local function displace(filter, mark, bucket)
  local layer, slots, moves = filter:buffer(filter.layers), filter.slots, {}
  local size = layer:size()
  for swap = 0, filter.swaps - 1 do
    local victim = bucket * slots % size + swap % slots
    moves[victim], mark = mark, moves[victim] or layer:u8(victim)
    bucket = alternate(mark, bucket)
    local free = scan(layer, size, slots, 0, 0, bucket) -- with the fingerprint 0, a bucket is its own alternate
    if free then
      moves[free] = mark
      for at, moved in pairs(moves) do layer:set_u8(at, moved) end
      return true
    end
  end
  return false
end

local function add(filter, item, unique)
  local mark, bucket = hash(item)
  if unique and search(filter, mark, mark, bucket) then return PRESENT end
  local layer, at = search(filter, 0, mark, bucket)
  if not layer and not displace(filter, mark, bucket) then
    if filter.expansion == 0 or filter.layers == MAX_LAYERS then return FULL end
    grow(filter)
    layer, at = search(filter, 0, mark, bucket)
  end
  if layer then layer:set_u8(at, mark) end
  filter.items = filter.items + 1
  return ADDED
end

local function contains(filter, item)
  local mark, bucket = hash(item)
  return filter ~= nil and search(filter, mark, mark, bucket) ~= nil
end

-- Moves the fingerprints of layer i, from slot `at` on, to the oldest layer that has room. Each costs 1 of the budget, and
-- so does a stretch of free slots. Returns the slot at which the budget ended, or nil, and what is left of it.
-- The loop calls into the server only to write and to skip long gaps, so it runs as machine code.
local function drain(filter, i, at, budget)
  local layer, slots, older, sizes = filter:buffer(i), filter.slots, {}, {}
  local size = layer:size()
  while at < size do
    if budget <= 0 then return at, 0 end
    local near, mark = math.min(at + NEAR, size - 1), layer:u8(at)
    local found = at
    while mark == 0 and found < near do found, mark = found + 1, layer:u8(found + 1) end
    if mark ~= 0 then
      local bucket = math.floor(found / slots)
      for j = 1, i - 1 do
        if not older[j] then older[j], sizes[j] = filter:buffer(j), filter:buffer(j):size() end
        local free = scan(older[j], sizes[j], slots, 0, mark, bucket)
        if free then
          older[j]:set_u8(free, mark)
          layer:set_u8(found, 0)
          break
        end
      end
      at, budget = found + 1, budget - 1
    elseif layer:count_bits(8 * at, 8 * math.min(STRETCH, size - at)) == 0 then
      at, budget = math.min(at + STRETCH, size), budget - 1
    else
      at = math.floor(layer:next_bit(8 * at) / 8)
    end
  end
  return nil, budget
end

-- Drains the newest layers, and drops each that ends up empty, until one does not. If the budget ends first, the field
-- draining is one more than the slot at which the next call continues.
local function compact(filter, budget)
  local at = math.max(filter.draining - 1, 0)
  while filter.layers > 1 do
    at, budget = drain(filter, filter.layers, at, budget)
    if at then
      filter.draining = at + 1
      return
    end
    if filter:buffer(filter.layers):next_bit(0) then break end
    filter.layers, at = filter.layers - 1, 0
  end
  filter.draining = 0
end

-- Frees up to so many bytes of the dropped layers. The highest goes first, so the others remain consecutive.
local function release(filter, bytes)
  local last = filter.layers
  while filter:buffer(last + 1):size() > 0 do last = last + 1 end
  for i = last, filter.layers + 1, -1 do
    local size = filter:buffer(i):size()
    filter:buffer(i):resize(math.max(0, size - bytes))
    bytes = bytes - size
    if bytes <= 0 then return end
  end
end

local function open_to_add(key, capacity, nocreate)
  check(not capacity or within(capacity, 2 * default_slots(), MAX_CAPACITY),
    'Capacity must be in the range [cf-bucket-size * 2, 1073741824]')
  local filter = Cuckoo.open(key)
  check(filter or not nocreate, NOT_FOUND)
  filter = filter or create(key, capacity or default_capacity(), default_slots())
  check(filter.layers < max_layers(), 'Maximum expansions reached')
  return filter
end

local function add_one(key, item, unique)
  local outcome = add(open_to_add(key), item, unique)
  check(outcome ~= FULL, 'Filter is full')
  return outcome == ADDED
end

local function inserter(unique)
  return function(key, capacity, nocreate, items)
    local filter, booleans = open_to_add(key, capacity, nocreate), not unique and module.protocol() == 3
    for i = 1, #items do
      items[i] = add(filter, items[i], unique)
      if booleans then items[i] = items[i] == ADDED end
    end
    return items
  end
end

module.command{
  syntax = 'CF.RESERVE key capacity:integer [BUCKETSIZE bucketsize:integer] [MAXITERATIONS maxiterations:integer] ' ..
    '[EXPANSION expansion:integer]',
  summary = 'Creates an empty cuckoo filter.',
  flags = {'fast'},
  errors = {capacity = 'Bad capacity', bucketsize = "Couldn't parse BUCKETSIZE",
    maxiterations = "Couldn't parse MAXITERATIONS", expansion = "Couldn't parse EXPANSION",
    arity = "ERR wrong number of arguments for 'cf.reserve' command"},
  callback = function(key, capacity, slots, swaps, expansion)
    slots = slots or default_slots()
    check(within(swaps or 1, 1, 65535), 'MAXITERATIONS: value must be in the range [1, 65535]')
    check(within(slots, 1, 255), 'BUCKETSIZE: value must be in the range [1, 255]')
    check(within(expansion or 0, 0, 32768), 'EXPANSION: value must be in the range [0, 32768]')
    check(within(capacity, 2 * slots, MAX_CAPACITY), 'Capacity must be in the range [2 * BUCKETSIZE, 1073741824]')
    check(not Cuckoo.open(key), 'ERR item exists')
    create(key, capacity, slots, swaps, expansion)
    return module.OK
  end,
}

module.command{
  syntax = 'CF.ADD key item',
  summary = 'Adds an item to a cuckoo filter, which is created if needed.',
  flags = {'verbatim'},
  callback = function(key, item) return add_one(key, item, false) end,
}

module.command{
  syntax = 'CF.ADDNX key item',
  summary = 'Adds an item to a cuckoo filter unless it may be there already.',
  flags = {'verbatim'},
  callback = function(key, item) return add_one(key, item, true) end,
}

module.command{
  syntax = 'CF.INSERT key [CAPACITY capacity:integer] [NOCREATE] ITEMS item...',
  summary = 'Adds items to a cuckoo filter, which is created if needed.',
  flags = {'verbatim'},
  errors = {capacity = 'Bad capacity', syntax = 'Unknown argument received',
    arity = "ERR wrong number of arguments for 'cf.insert' command"},
  callback = inserter(false),
}

module.command{
  syntax = 'CF.INSERTNX key [CAPACITY capacity:integer] [NOCREATE] ITEMS item...',
  summary = 'Adds the items that a cuckoo filter does not contain.',
  flags = {'verbatim'},
  errors = {capacity = 'Bad capacity', syntax = 'Unknown argument received',
    arity = "ERR wrong number of arguments for 'cf.insertnx' command"},
  callback = inserter(true),
}

module.command{
  syntax = 'CF.EXISTS key item',
  summary = 'Returns whether a cuckoo filter may contain an item.',
  flags = {'no-writes'},
  callback = function(key, item) return contains(Cuckoo.find(key), item) end,
}

module.command{
  syntax = 'CF.MEXISTS key item...',
  summary = 'Returns for each item whether a cuckoo filter may contain it.',
  flags = {'no-writes'},
  callback = function(key, items)
    local filter = Cuckoo.find(key)
    for i = 1, #items do items[i] = contains(filter, items[i]) end
    return items
  end,
}

module.command{
  syntax = 'CF.COUNT key item',
  summary = 'Returns an upper bound for how often a cuckoo filter contains an item.',
  flags = {'no-writes'},
  callback = function(key, item)
    local filter, count = Cuckoo.find(key), 0
    if not filter then return 0 end
    local slots, mark, bucket = filter.slots, hash(item)
    local other = alternate(mark, bucket)
    for i = 1, filter.layers do
      local layer = filter:buffer(i)
      local size = layer:size()
      local first, second = bucket * slots % size, other * slots % size
      for slot = 0, slots - 1 do -- as in RedisBloom, a bucket that is its own alternate counts twice
        if layer:u8(first + slot) == mark then count = count + 1 end
        if layer:u8(second + slot) == mark then count = count + 1 end
      end
    end
    return count
  end,
}

module.command{
  syntax = 'CF.DEL key item',
  summary = 'Removes one occurrence of an item from a cuckoo filter.',
  flags = {'verbatim', 'allow-oom'},
  callback = function(key, item)
    local filter = check(Cuckoo.find(key), 'Not found')
    local mark, bucket = hash(item)
    local layer, at = search(filter, mark, mark, bucket)
    if not layer then return false end
    layer:set_u8(at, 0)
    filter.items, filter.deletes = math.max(0, filter.items - 1), filter.deletes + 1
    local due = filter.layers > 1 and filter.deletes > filter.items * 0.1
    if due then filter.deletes = 0 end
    if due or filter.draining > 0 then compact(filter, COMPACT_STEP) end
    release(filter, RELEASE_STEP)
    return true
  end,
}

module.command{
  syntax = 'CF.COMPACT key',
  summary = 'Moves the items of a cuckoo filter into as few sub-filters as possible.',
  flags = {'allow-oom'},
  callback = function(key)
    local filter = check(Cuckoo.find(key), 'Cuckoo filter was not found')
    filter.deletes, filter.draining = 0, 0
    compact(filter, MAX_COUNT)
    for i = filter.layers - 1, 2, -1 do drain(filter, i, 0, MAX_COUNT) end
    release(filter, MAX_COUNT)
    return module.OK
  end,
}

module.command{
  syntax = 'CF.INFO key',
  summary = 'Returns the size and settings of a cuckoo filter.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local f, size = check(Cuckoo.open(key), NOT_FOUND), 40 -- the size is counted as in RedisBloom
    for i = 1, f.layers do size = size + 16 + f:buffer(i):size() end
    return {ordered = {{ok = 'Size'}, size, {ok = 'Number of buckets'}, f.buckets, {ok = 'Number of filters'}, f.layers,
      {ok = 'Number of items inserted'}, f.items, {ok = 'Number of items deleted'}, f.deletes,
      {ok = 'Bucket size'}, f.slots, {ok = 'Expansion rate'}, f.expansion, {ok = 'Max iterations'}, f.swaps}}
  end,
}

module.command{
  syntax = 'CF.DEBUG key',
  summary = 'Describes a cuckoo filter in one line.',
  flags = {'no-writes'},
  callback = function(key)
    local f = check(Cuckoo.open(key), NOT_FOUND)
    return string.format('bktsize:%d buckets:%d items:%d deletes:%d filters:%d max_iterations:%d expansion:%d',
      f.slots, f.buckets, f.items, f.deletes, f.layers, f.swaps, f.expansion)
  end,
}

-- Finds an offset in the concatenated layers. An iterator is one more than the offset at which its chunk ends.
local function locate(filter, offset)
  for i = 1, offset >= 0 and filter.layers or 0 do
    local layer = filter:buffer(i)
    if offset < layer:size() then return layer, offset end
    offset = offset - layer:size()
  end
end

module.command{
  syntax = 'CF.SCANDUMP key iterator:integer',
  summary = 'Returns the next chunk of a cuckoo filter, for CF.LOADCHUNK.',
  flags = {'no-writes'},
  errors = {iterator = 'Invalid position'},
  callback = function(key, iterator)
    check(iterator >= 0, 'Invalid position')
    local f = check(Cuckoo.open(key), NOT_FOUND)
    if iterator == 0 and f.items > 0 then
      return {1, struct.pack(DUMP_HEADER, f.items, f.buckets, f.deletes, f.layers, f.slots, f.swaps, f.expansion)}
    end
    local layer, at = locate(f, iterator - 1)
    if not layer or f.items == 0 then return {0, module.null} end
    local chunk = layer:read(at, math.min(CHUNK, layer:size() - at))
    return {iterator + #chunk, chunk}
  end,
}

module.command{
  syntax = 'CF.LOADCHUNK key iterator:integer data',
  summary = 'Restores a chunk from CF.SCANDUMP.',
  flags = {'verbatim'},
  errors = {iterator = 'Invalid position'},
  callback = function(key, iterator, data)
    check(iterator > 0, 'Invalid position')
    local filter = Cuckoo.open(key)
    if iterator == 1 then
      check(not filter, 'ERR item exists')
      check(#data == struct.size(DUMP_HEADER), BAD_HEADER)
      filter = Cuckoo.create(key)
      for _ = 1, set_header(filter, struct.unpack(DUMP_HEADER, data)) do grow(filter) end
    else
      local layer, at = locate(check(filter, NOT_FOUND), iterator - 1 - #data)
      check(layer and at + #data <= layer:size(), "Couldn't load chunk!")
      layer:write(at, data)
    end
    return module.OK
  end,
}
