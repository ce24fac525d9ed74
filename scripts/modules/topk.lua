#!lua name=topk
-- The most frequent items by HeavyKeeper (Gong et al., 2018), with the commands, hashes and formats of RedisBloom.

local module = redis.register_module{name = 'bf', version = 80800, category = 'topk'}
local check, murmur2 = module.check, module.murmur2

-- BUCKETS has `depth` rows of `width` buckets: fingerprint and count. HEAP is a min-heap of k entries: fingerprint,
-- count, and the number of the buffer with the item, or 0. All have 32 bits. `named` counts the items' buffers.
local BUCKETS, HEAP = 1, 2
local ENTRY, COUNT, NAME = 12, 4, 8
local DUMP_ENTRY, DUMP_ENTRY_SIZE = '<I4I4I8I4I4', 24 -- fingerprint, length, unused, count, unused
local SEED, MAX_COUNT, MAX_INCREMENT = 1919, 2 ^ 32 - 1, 100000
local BAD_DECAY = "TopK: invalid decay value. must be '<= 1' & '> 0'"
local BAD_INCREMENT = 'TopK: increment must be an integer greater or equal to 0                            ' ..
  'and smaller or equal to 100,000'

local function configure(top, k, width, depth, decay)
  check(k >= 1, 'TopK: invalid k')
  check(width >= 1, 'TopK: invalid width')
  check(depth >= 1, 'TopK: invalid depth')
  check(decay > 0 and decay <= 1, BAD_DECAY)
  top.k, top.width, top.depth, top.decay = k, width, depth, decay
end

-- Heap entries are addressed by their offset.
local function item_at(top, at)
  local name = top:buffer(HEAP):u32(at + NAME)
  return name > 0 and top:buffer(name):read() or nil
end

local function set_entry(heap, at, mark, count, name)
  heap:set_u32(at, mark)
  heap:set_u32(at + COUNT, count)
  heap:set_u32(at + NAME, name)
end

local function put(top, at, mark, count, item)
  local name = top:buffer(HEAP):u32(at + NAME)
  if name == 0 then
    top.named = top.named + 1
    name = HEAP + top.named
  end
  top:buffer(name):set(item)
  set_entry(top:buffer(HEAP), at, mark, count, name)
end

local TopK = module.type{
  name = 'TopK-TYPE', version = 1, fields = {'k', 'width', 'depth', 'decay', 'named'},
  rdb = {
    version = 0,
    save = function(top, write)
      local heap, entries = top:buffer(HEAP), {}
      for at = 0, heap:size() - 1, ENTRY do
        entries[#entries + 1] = struct.pack(DUMP_ENTRY, heap:u32(at), #(item_at(top, at) or ''), 0, heap:u32(at + COUNT), 0)
      end
      write('iiidss', top.k, top.width, top.depth, top.decay, top:buffer(BUCKETS), table.concat(entries))
      for at = 0, heap:size() - 1, ENTRY do write('s', (item_at(top, at) or '') .. '\0') end
    end,
    load = function(top, read)
      configure(top, read('iiid'))
      local buckets, entries = read('ss')
      check(#buckets == top.width * top.depth * 8 and #entries == top.k * DUMP_ENTRY_SIZE, 'wrong dimensions')
      top:buffer(BUCKETS):set(buckets)
      top:buffer(HEAP):resize(top.k * ENTRY)
      for i = 0, top.k - 1 do
        local mark, _, _, count = struct.unpack(DUMP_ENTRY, entries, i * DUMP_ENTRY_SIZE + 1)
        local item = read('s')
        if mark > 0 or count > 0 then put(top, i * ENTRY, mark, count, item:sub(1, -2)) end
      end
    end,
  },
}

local function open(key) return check(TopK.open(key), 'TopK: key does not exist') end

local function find(top, item, mark)
  local heap, wanted = top:buffer(HEAP), struct.pack('<I4', mark)
  local at = heap:find(wanted, 0)
  while at and (at % ENTRY ~= 0 or item_at(top, at) ~= item) do at = heap:find(wanted, at + 1) end
  return at
end

-- A tie moves the entry down only in the first step. That decides which of two equal items is expelled.
local function sift_down(heap, start, count)
  local at, size, mark, name = start, heap:size(), heap:u32(start), heap:u32(start + NAME)
  while 2 * at + ENTRY < size do
    local child = 2 * at + ENTRY
    local lower = heap:u32(child + COUNT)
    if child + ENTRY < size then
      local right = heap:u32(child + ENTRY + COUNT)
      if right < lower then child, lower = child + ENTRY, right end
    end
    if lower > count or lower == count and at ~= start then break end
    set_entry(heap, at, heap:u32(child), lower, heap:u32(child + NAME))
    at = child
  end
  if at ~= start then set_entry(heap, at, mark, count, name) end
end

-- Each of `tries` lowers another item's count with the probability decay^count. Returns the new count and, if that
-- is 0, the tries that are left, the successful one included. The gaps between successes are drawn directly.
local function wear(count, tries, decay)
  while true do
    local miss = 1 - (count == 1 and decay or decay ^ count)
    local draw = math.random()
    if draw < miss then
      if tries == 1 or miss == 1 then return count end
      tries = tries - math.floor(math.log(draw) / math.log(miss))
    end
    if tries < 1 then return count end
    if count == 1 then return 0, tries end
    if tries == 1 then return count - 1 end
    count, tries = count - 1, tries - 1
  end
end

-- Counts an item, and returns the one that it expels from the heap.
local function add(top, item, increment)
  local buckets, heap, width, mark, highest = top:buffer(BUCKETS), top:buffer(HEAP), top.width, murmur2(item, SEED), 0
  local decay = top.decay
  for row = 0, top.depth - 1 do
    local at = (row * width + murmur2(item, row) % width) * 8
    local before = buckets:u32(at + COUNT)
    local count, gain, foreign = before, increment, buckets:u32(at) ~= mark
    if count > 0 and foreign then count, gain = wear(count, increment, decay) end
    if gain then
      count = count + gain
      if count > MAX_COUNT then count = MAX_COUNT end
      if count > highest then highest = count end
      if foreign then buckets:set_u32(at, mark) end
    end
    if count ~= before then buckets:set_u32(at + COUNT, count) end
  end
  if highest < heap:u32(COUNT) then return module.null end
  local at, expelled = find(top, item, mark), nil
  if at then
    heap:set_u32(at + COUNT, highest)
  else
    expelled = item_at(top, 0)
    put(top, 0, mark, highest, item)
  end
  sift_down(heap, at or 0, highest)
  return expelled or module.null
end

module.command{
  syntax = 'TOPK.RESERVE key topk:integer [width:integer depth:integer decay:number]',
  summary = 'Creates a sketch of the most frequent items.',
  flags = {'fast'},
  errors = {topk = 'TopK: invalid k', width = 'TopK: invalid width', depth = 'TopK: invalid depth', decay = BAD_DECAY},
  callback = function(key, k, width, depth, decay)
    local top, other = TopK.find(key)
    check(not top and not other, 'TopK: key already exists')
    top = TopK.create(key)
    configure(top, k, width or 8, depth or 7, decay or 0.9)
    top:buffer(BUCKETS):resize(top.width * top.depth * 8)
    top:buffer(HEAP):resize(k * ENTRY)
    return module.OK
  end,
}

module.command{
  syntax = 'TOPK.ADD key item...',
  summary = 'Counts items, and returns those that they expel from the top k.',
  callback = function(key, items)
    local top = open(key)
    for i = 1, #items do items[i] = add(top, items[i], 1) end
    return items
  end,
}

module.command{
  syntax = 'TOPK.INCRBY key (item increment)...',
  summary = 'Increases the counts of items, and returns those that they expel from the top k.',
  callback = function(key, items, increments)
    local top, replies = open(key), {}
    for i, text in ipairs(increments) do
      local increment = text:find('^%d+$') and tonumber(text)
      if not increment or increment > MAX_INCREMENT then
        replies[i] = {err = BAD_INCREMENT}
        break
      end
      replies[i] = add(top, items[i], increment)
    end
    return replies
  end,
}

module.command{
  syntax = 'TOPK.QUERY key item...',
  summary = 'Returns for each item whether it is among the top k.',
  flags = {'no-writes'},
  callback = function(key, items)
    local top = open(key)
    for i = 1, #items do items[i] = find(top, items[i], murmur2(items[i], SEED)) ~= nil end
    return items
  end,
}

module.command{
  syntax = 'TOPK.COUNT key item...',
  summary = 'Returns the estimated counts of items, which may be too low.',
  flags = {'no-writes'},
  callback = function(key, items)
    local top = open(key)
    local buckets, width, depth = top:buffer(BUCKETS), top.width, top.depth
    for i = 1, #items do
      local item = items[i]
      local mark, highest = murmur2(item, SEED), 0
      for row = 0, depth - 1 do
        local at = (row * width + murmur2(item, row) % width) * 8
        if buckets:u32(at) == mark then highest = math.max(highest, buckets:u32(at + COUNT)) end
      end
      if highest > 0 and highest < top:buffer(HEAP):u32(COUNT) and find(top, item, mark) then highest = 0 end
      items[i] = highest
    end
    return items
  end,
}

module.command{
  syntax = 'TOPK.LIST key [WITHCOUNT]',
  summary = 'Returns the top k items, the most frequent first.',
  flags = {'no-writes'},
  errors = {syntax = 'WITHCOUNT keyword expected'},
  callback = function(key, with_count)
    local top, reply, n = open(key), {}, 0
    local heap, k = top:buffer(HEAP), top.k
    local negated, names = module.array('f64', k), module.array('u32', k)
    for i = 1, k do negated[i], names[i] = -heap:u32((i - 1) * ENTRY + COUNT), heap:u32((i - 1) * ENTRY + NAME) end
    negated, names = negated:sort(names):list(), names:list()
    for i = 1, k do
      local count = -negated[i]
      if count == 0 then break end
      reply[n + 1], n = top:buffer(names[i]):read(), n + 1
      if with_count then reply[n + 1], n = count, n + 1 end
    end
    return reply
  end,
}

module.command{
  syntax = 'TOPK.INFO key',
  summary = 'Returns the k, width, depth and decay of a top-k sketch.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local top = open(key)
    return {ordered = {{ok = 'k'}, top.k, {ok = 'width'}, top.width, {ok = 'depth'}, top.depth,
      {ok = 'decay'}, {double = top.decay}}}
  end,
}
