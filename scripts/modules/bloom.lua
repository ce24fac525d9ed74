#!lua name=bloom
-- Scalable Bloom filters (Almeida et al., 2007), with the commands, hashes and formats of RedisBloom.
-- A filter is a chain of layers. When the last is full, a larger one with half its error rate is added.

local module = redis.register_module{name = 'bf', version = 80800, category = 'bloom'}
local check, murmur64a = module.check, module.murmur64a

local default_error = module.parameter{name = 'error-rate', type = 'number', default = 0.01}
local default_capacity = module.parameter{name = 'initial-size', type = 'integer', default = 100}
local default_expansion = module.parameter{name = 'expansion-factor', type = 'integer', default = 2}

-- Buffer 1 has a record for each layer, and buffer 1 + i the bitmap of layer i. The fields hashes and bits repeat
-- those of the last layer, and full is the number of items at which it is full.
local RECORD, RECORD_SIZE = '<ddddddd', 56 -- hashes, bits, capacity, items, error, bits per item, log2 of bits or 0
local UNROUNDED, WIDE_HASH, NONSCALING = 1, 4, 8 -- options
local MAX_CAPACITY, MAX_EXPANSION, MAX_ERROR, MAX_ITEMS = 2 ^ 30, 32768, 0.25, 2 ^ 50 - 1
local DUMP_HEADER, DUMP_LAYER, CHUNK = '<I8I4I4I4', '<I8I8I8ddI4I8B', 2 ^ 22
local BAD_DATA, NOT_FOUND, FULL = 'ERR received bad data', 'ERR not found', 'ERR non scaling filter is full'

local function layer(filter, i)
  local l = {bitmap = filter:buffer(1 + i)}
  l.hashes, l.bits, l.capacity, l.items, l.error, l.per_item, l.log2 =
    struct.unpack(RECORD, filter:buffer(1):read((i - 1) * RECORD_SIZE, RECORD_SIZE))
  if i == filter.layers then l.items = l.capacity - (filter.full - filter.items) end
  return l
end

local function store_layer(filter, i, l)
  filter:buffer(1):write((i - 1) * RECORD_SIZE,
    struct.pack(RECORD, l.hashes, l.bits, l.capacity, l.items, l.error, l.per_item, l.log2))
end

-- Validates a layer, which may come from a client, and returns its empty bitmap.
local function append_layer(filter, l, bytes)
  check(l.hashes >= 1 and l.hashes <= 2048 and l.bits >= 1 and l.bits <= bytes * 8 and l.error > 0 and l.error < 1
    and l.capacity >= 1 and l.capacity < 2 ^ 50 and l.items >= 0 and l.items <= MAX_ITEMS
    and (l.log2 == 0 or 2 ^ l.log2 == l.bits), BAD_DATA)
  local i = filter.layers + 1
  filter.layers, filter.hashes, filter.bits, filter.full = i, l.hashes, l.bits, filter.items + l.capacity - l.items
  filter:buffer(1):resize(i * RECORD_SIZE)
  store_layer(filter, i, l)
  filter:buffer(1 + i):resize(bytes)
  return filter:buffer(1 + i)
end

local function grow(filter, capacity, rate)
  check(rate > 0, 'ERR problem inserting into filter')
  local per_item = -math.log(rate) / 0.480453013918201 -- ln(2)^2
  local bits = math.ceil(math.max(1, math.floor(capacity * per_item)) / 64) * 64
  append_layer(filter, {hashes = math.ceil(per_item * math.log(2)), bits = bits, capacity = capacity, items = 0,
    error = rate, per_item = per_item, log2 = 0}, bits / 8)
end

local function set_header(filter, items, layers, options, expansion)
  check(items >= 0 and items <= MAX_ITEMS and layers >= 1 and options >= 0 and options < 16
    and expansion >= (options < NONSCALING and 1 or 0) and expansion < 2 ^ 32, BAD_DATA)
  filter.items, filter.options, filter.expansion = items, options, expansion
end

local Bloom = module.type{
  name = 'MBbloom--', version = 1, fields = {'items', 'layers', 'options', 'hashes', 'bits', 'full', 'expansion'},
  rdb = {
    version = 4,
    save = function(filter, write)
      write('iiii', math.min(filter.items, MAX_ITEMS), filter.layers, filter.options, filter.expansion)
      for i = 1, filter.layers do
        local l = layer(filter, i)
        write('ididiisi', l.capacity, l.error, l.hashes, l.per_item, l.bits, l.log2, l.bitmap, l.items)
      end
    end,
    load = function(filter, read, version)
      check(version == 4, 'only version 4 is supported')
      local items, layers, options, expansion = read('iiii')
      set_header(filter, items, layers, options, expansion)
      for _ = 1, layers do
        local l = {}
        l.capacity, l.error, l.hashes, l.per_item, l.bits, l.log2, l.bitmap, l.items = read('ididiisi')
        append_layer(filter, l, #l.bitmap):write(0, l.bitmap)
      end
    end,
  },
}

local function create(key, capacity, rate, expansion, nonscaling)
  local filter = Bloom.create(key)
  rate, expansion = math.min(rate or default_error(), MAX_ERROR), expansion or default_expansion()
  nonscaling = nonscaling or expansion == 0
  set_header(filter, 0, 1, UNROUNDED + WIDE_HASH + (nonscaling and NONSCALING or 0), expansion)
  grow(filter, capacity or default_capacity(), nonscaling and rate or rate / 2)
  return filter
end

-- Returns an item's two hashes, as the halves that buffer:probe takes.
local function wide_hash(item)
  local high, low = murmur64a(item, 0xc6a4a793, 0x5bd1e995)
  return high, low, murmur64a(item, high, low)
end

-- For filters that were imported from an early RedisBloom.
local function narrow_hash(item)
  local low = module.murmur2(item, 0x9747b28c)
  return 0, low, 0, module.murmur2(item, low)
end

local function in_older_layer(filter, layers, a_high, a_low, b_high, b_low)
  local records = filter:buffer(1)
  for i = layers, 2, -1 do
    local at = (i - 2) * RECORD_SIZE
    if filter:buffer(i):probe(records:f64(at), records:f64(at + 8), a_high, a_low, b_high, b_low) then return true end
  end
  return false
end

-- Returns whether the filter had the item. With insert, a missing item's bits are set in the last layer.
local function probe(filter, item, insert)
  local hash, layers = filter.options % NONSCALING >= WIDE_HASH and wide_hash or narrow_hash, filter.layers
  local a_high, a_low, b_high, b_low = hash(item)
  return layers > 1 and in_older_layer(filter, layers, a_high, a_low, b_high, b_low)
    or filter:buffer(1 + layers):probe(filter.hashes, filter.bits, a_high, a_low, b_high, b_low, insert)
end

-- Probes a list, and replaces each item by whether it was found or, with insert, added. Returns how many were.
local function probe_all(filter, items, insert)
  local hash, layers = filter.options % NONSCALING >= WIDE_HASH and wide_hash or narrow_hash, filter.layers
  local bitmap, hashes, bits, count = filter:buffer(1 + layers), filter.hashes, filter.bits, 0
  for i = 1, #items do
    local a_high, a_low, b_high, b_low = hash(items[i])
    local had = layers > 1 and in_older_layer(filter, layers, a_high, a_low, b_high, b_low)
      or bitmap:probe(hashes, bits, a_high, a_low, b_high, b_low, insert)
    if had == insert then items[i] = false else items[i], count = true, count + 1 end
  end
  return count
end

-- Returns whether the item is new, or an error reply. That is not raised: earlier items of the command stay.
local function add(filter, item)
  local items = filter.items
  if items >= filter.full then
    if probe(filter, item) then return false end
    if filter.options >= NONSCALING then return {err = FULL} end
    local last = layer(filter, filter.layers)
    store_layer(filter, filter.layers, last)
    grow(filter, last.capacity * filter.expansion, last.error / 2)
  end
  if probe(filter, item, true) then return false end
  filter.items = items + 1
  return true
end

-- Returns the replies of add, which end at an error.
local function add_all(filter, items)
  local before = filter.items
  if before + #items <= filter.full then
    local added = probe_all(filter, items, true)
    if added > 0 then filter.items = before + added end
    return items
  end
  local replies = {}
  for i = 1, #items do
    replies[i] = add(filter, items[i])
    if type(replies[i]) == 'table' then break end
  end
  return replies
end

module.command{
  syntax = 'BF.RESERVE key error_rate:number capacity:integer [EXPANSION expansion:integer] [NONSCALING]',
  summary = 'Creates an empty Bloom filter.',
  flags = {'fast'},
  errors = {error_rate = 'ERR bad error rate', capacity = 'ERR bad capacity', expansion = 'ERR bad expansion',
    arity = 'ERR no expansion'},
  callback = function(key, rate, capacity, expansion, nonscaling)
    check(rate > 0 and rate < 1, 'ERR error rate must be in the range (0.000000, 1.000000)')
    check(capacity >= 1 and capacity <= MAX_CAPACITY, 'ERR capacity must be in the range [1, 1073741824]')
    if expansion then
      check(expansion >= 0 and expansion <= MAX_EXPANSION, 'ERR expansion must be in the range [0, 32768]')
      check(expansion == 0 or not nonscaling, 'Nonscaling filters cannot expand')
    end
    check(not Bloom.open(key), 'ERR item exists')
    create(key, capacity, rate, expansion, nonscaling)
    return module.OK
  end,
}

module.command{
  syntax = 'BF.ADD key item',
  summary = 'Adds an item to a Bloom filter, which is created if needed.',
  flags = {'verbatim'},
  callback = function(key, item) return add(Bloom.open(key) or create(key), item) end,
}

module.command{
  syntax = 'BF.MADD key item...',
  summary = 'Adds items to a Bloom filter, which is created if needed.',
  flags = {'verbatim'},
  callback = function(key, items) return add_all(Bloom.open(key) or create(key), items) end,
}

module.command{
  syntax = 'BF.INSERT key [CAPACITY capacity:integer] [ERROR error:number] [EXPANSION expansion:integer] ' ..
    '[NOCREATE] [NONSCALING] ITEMS item...',
  summary = 'Adds items to a Bloom filter, which is created with these options if needed.',
  flags = {'verbatim'},
  errors = {capacity = 'Bad capacity', error = 'Bad error rate', expansion = 'Bad expansion',
    syntax = 'Unknown argument received', arity = "ERR wrong number of arguments for 'bf.insert' command"},
  callback = function(key, capacity, rate, expansion, nocreate, nonscaling, items)
    check(not capacity or capacity >= 1 and capacity <= MAX_CAPACITY, 'Bad capacity')
    check(not rate or rate > 0 and rate < 1, 'Bad error rate')
    check(not expansion or expansion >= 0 and expansion <= MAX_EXPANSION, 'Bad expansion')
    local filter = Bloom.open(key)
    check(filter or not nocreate, NOT_FOUND)
    return add_all(filter or create(key, capacity, rate, expansion, nonscaling), items)
  end,
}

module.command{
  syntax = 'BF.EXISTS key item',
  summary = 'Returns whether a Bloom filter may contain an item.',
  flags = {'no-writes'},
  callback = function(key, item)
    local filter = Bloom.find(key)
    return filter ~= nil and probe(filter, item)
  end,
}

module.command{
  syntax = 'BF.MEXISTS key item...',
  summary = 'Returns for each item whether a Bloom filter may contain it.',
  flags = {'no-writes'},
  callback = function(key, items)
    local filter = Bloom.find(key)
    if filter then
      probe_all(filter, items, false)
    else
      for i = 1, #items do items[i] = false end
    end
    return items
  end,
}

module.command{
  syntax = 'BF.CARD key',
  summary = 'Returns the number of items that were added to a Bloom filter.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local filter = Bloom.open(key)
    return filter and filter.items or 0
  end,
}

module.command{
  syntax = 'BF.INFO key [field]',
  summary = 'Returns the CAPACITY, SIZE, FILTERS, ITEMS and EXPANSION of a Bloom filter, or one of them.',
  flags = {'no-writes', 'fast'},
  callback = function(key, field)
    local filter, capacity, size = check(Bloom.open(key), NOT_FOUND), 0, 32 -- the size is counted as in RedisBloom
    for i = 1, filter.layers do
      local l = layer(filter, i)
      capacity, size = capacity + l.capacity, size + 64 + l.bitmap:size()
    end
    local info = {{ok = 'Capacity'}, capacity, {ok = 'Size'}, size, {ok = 'Number of filters'}, filter.layers,
      {ok = 'Number of items inserted'}, filter.items,
      {ok = 'Expansion rate'}, filter.options < NONSCALING and filter.expansion or module.null}
    if not field then return {ordered = info} end
    local places = {capacity = 2, size = 4, filters = 6, items = 8, expansion = 10}
    local at = check(places[field:lower()], 'Invalid information value')
    return module.protocol() == 3 and {ordered = {info[at - 1], info[at]}} or {info[at]}
  end,
}

module.command{
  syntax = 'BF.DEBUG key',
  summary = 'Describes the layers of a Bloom filter.',
  flags = {'no-writes'},
  callback = function(key)
    local filter = check(Bloom.open(key), NOT_FOUND)
    local lines, width = {string.format('size:%d', filter.items)}, filter.options % NONSCALING >= WIDE_HASH and 64 or 32
    for i = 1, filter.layers do
      local l = layer(filter, i)
      lines[i + 1] = string.format('bytes:%d bits:%d hashes:%d hashwidth:%d capacity:%d size:%d ratio:%g',
        l.bitmap:size(), l.bits, l.hashes, width, l.capacity, l.items, l.error)
    end
    return lines
  end,
}

-- Finds an offset in the concatenated bitmaps. An iterator is one more than the offset at which its chunk ends.
local function locate(filter, offset)
  for i = 1, offset >= 0 and filter.layers or 0 do
    local bitmap = filter:buffer(1 + i)
    if offset < bitmap:size() then return bitmap, offset end
    offset = offset - bitmap:size()
  end
end

module.command{
  syntax = 'BF.SCANDUMP key iterator:integer',
  summary = 'Returns the next chunk of a Bloom filter, for BF.LOADCHUNK.',
  flags = {'no-writes'},
  errors = {iterator = 'Second argument must be numeric'},
  callback = function(key, iterator)
    local filter = check(Bloom.open(key), NOT_FOUND)
    if iterator == 0 then
      local parts = {struct.pack(DUMP_HEADER, filter.items, filter.layers, filter.options, filter.expansion)}
      for i = 1, filter.layers do
        local l = layer(filter, i)
        parts[i + 1] = struct.pack(DUMP_LAYER, l.bitmap:size(), l.bits, l.items, l.error, l.per_item, l.hashes,
          l.capacity, l.log2)
      end
      return {1, table.concat(parts)}
    end
    local bitmap, at = locate(filter, iterator - 1)
    if not bitmap then return {0, ''} end
    local length = math.min(CHUNK, bitmap:size() - at)
    return {iterator + length, bitmap:read(at, length)}
  end,
}

local function load_header(filter, data)
  check(#data >= struct.size(DUMP_HEADER), BAD_DATA)
  local items, layers, options, expansion, at = struct.unpack(DUMP_HEADER, data)
  check(#data == at - 1 + layers * struct.size(DUMP_LAYER), BAD_DATA)
  set_header(filter, items, layers, options, expansion)
  for _ = 1, layers do
    local l = {}
    l.bytes, l.bits, l.items, l.error, l.per_item, l.hashes, l.capacity, l.log2, at = struct.unpack(DUMP_LAYER, data, at)
    append_layer(filter, l, l.bytes)
  end
end

module.command{
  syntax = 'BF.LOADCHUNK key iterator:integer data',
  summary = 'Restores a chunk from BF.SCANDUMP.',
  flags = {'verbatim'},
  errors = {iterator = 'ERR Second argument must be numeric'},
  callback = function(key, iterator, data)
    local filter = Bloom.open(key)
    if not filter then
      check(iterator == 1, NOT_FOUND)
      load_header(Bloom.create(key), data)
      return module.OK
    end
    check(iterator > #data, BAD_DATA)
    local bitmap, at = locate(filter, iterator - 1 - #data)
    check(bitmap, 'ERR invalid offset - no link found')
    check(at + #data <= bitmap:size(), 'ERR invalid chunk - Too big for current filter')
    bitmap:write(at, data)
    return module.OK
  end,
}
