#!lua name=vectorset_rdb
-- The RDB format of Redis's vector sets. It includes the HNSW graph: loading skips that, and saving must supply one.

local module = redis.register_module{name = 'vectorset', version = 1}
local store = redis.require('vectorset_store')
local SCALES, ATTRIBUTES, VECTORS, PROJECTION = store.SCALES, store.ATTRIBUTES, store.VECTORS, store.PROJECTION
local SIGNS, MAX_DIMENSIONS, MIN_M, MAX_M = store.SIGNS, store.MAX_DIMENSIONS, store.MIN_M, store.MAX_M
local configure, raw = store.configure, store.raw

local HAS_PROJECTION, HAS_ATTRIBUTES = 1, 2

local BATCH = 1000 -- elements that save holds at once

-- Writes an element with its links, which are ranks by level.
local function save_element(set, write, element, scale, rank, levels)
  local m, words = set.m, 3
  for level = 1, #levels do words = words + 2 + #levels[level] end
  write('siii', raw(set, element), words, rank, #levels - 1)
  for level, links in ipairs(levels) do
    write('ii' .. string.rep('i', #links), #links, math.max(#links, level == 1 and 2 * m or m), unpack(links))
  end
  local length, range = struct.unpack('<I4I4', scale)
  write('q', range, length)
end

local function save(set, write)
  local attributes, count = set:map(ATTRIBUTES), set:map(SCALES):count()
  local flags = (set.inputs > 0 and HAS_PROJECTION or 0) + (attributes:count() > 0 and HAS_ATTRIBUTES or 0)
  write('iiii', set.dimensions, count, set.quantization + set.m * 256, flags)
  if set.inputs > 0 then write('is', set.inputs, set:buffer(PROJECTION)) end
  local links_of = set:vectors(VECTORS):mutual_links() -- Redis requires that every link has its reverse
  for before = 0, count - 1, BATCH do
    local elements, scales = set:map(SCALES):slice(before + 1, math.min(before + BATCH, count))
    for i, element in ipairs(elements) do
      write('s', element)
      if flags >= HAS_ATTRIBUTES then write('s', attributes:get(element) or '') end
      save_element(set, write, element, scales[i], before + i, links_of(before + i))
    end
  end
end

local function load(set, read)
  local dimensions, count, settings, flags = read('iiii')
  local quantization, m = settings % 256, math.floor(settings / 256) % 65536
  module.check(dimensions >= 1 and dimensions <= MAX_DIMENSIONS and count >= 1 and quantization <= SIGNS and m >= MIN_M and m <= MAX_M
    and flags >= 0 and flags <= HAS_PROJECTION + HAS_ATTRIBUTES, 'invalid header')
  local vectors = configure(set, quantization, dimensions, m)
  if flags % 2 == HAS_PROJECTION then
    local inputs, matrix = read('is')
    module.check(inputs >= 1 and #matrix == 4 * inputs * dimensions, 'invalid projection')
    set.inputs = inputs
    set:buffer(PROJECTION):set(matrix)
  end
  for _ = 1, count do
    local element = read('s')
    local attributes = flags >= HAS_ATTRIBUTES and read('s') or ''
    local blob, words = read('si')
    module.check(words >= 5, 'invalid graph node')
    for _ = 2, words do read('q') end
    local range, length = read('q')
    if quantization ~= store.BYTES then range = 0 end -- it is unused, and Redis saves arbitrary bits
    module.check(vectors:put(element, quantization == SIGNS and blob:sub(1, math.ceil(dimensions / 8)) or blob), 'duplicate element')
    set:map(SCALES):set(element, struct.pack('<I4I4', length, range))
    if attributes ~= '' then set:map(ATTRIBUTES):set(element, attributes) end
  end
end

redis.export{save = save, load = load}
