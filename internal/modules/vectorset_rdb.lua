#!lua name=vectorset_rdb
-- The RDB format of Redis's vector sets. It includes the HNSW graph: loading skips that, and saving must supply one.

local module = redis.register_module{name = 'vectorset', version = 1}
local store = redis.require('vectorset_store')
local SCALES, ATTRIBUTES, VECTORS, PROJECTION = store.SCALES, store.ATTRIBUTES, store.VECTORS, store.PROJECTION
local SIGNS, MAX_DIMENSIONS, MIN_M, MAX_M = store.SIGNS, store.MAX_DIMENSIONS, store.MIN_M, store.MAX_M
local configure, raw = store.configure, store.raw

local HAS_PROJECTION, HAS_ATTRIBUTES = 1, 2

local function contains(list, wanted)
  for i = 1, #list do
    if list[i] == wanted then return true end
  end
  return false
end

-- Returns each element's neighbours by level, as ranks. Redis requires that every link has its reverse. The nearest links are taken first,
-- and an element that has twice its share accepts only those that have hardly any.
local function mutual_links(set, elements)
  local vectors, m, ranks, graph = set:vectors(VECTORS), set.m, {}, {}
  for rank, element in ipairs(elements) do ranks[element], graph[rank] = rank, {{}} end
  for rank, element in ipairs(elements) do
    for level, neighbours in ipairs(vectors:links(element)) do
      for _, neighbour in ipairs(neighbours) do
        local other = ranks[neighbour]
        for l = 2, level do graph[rank][l], graph[other][l] = graph[rank][l] or {}, graph[other][l] or {} end
        local ours, theirs = graph[rank][level], graph[other][level]
        if other ~= rank and #ours < 4 * m and #theirs < (#ours < 2 and MAX_M or 4 * m) and not contains(ours, other) then
          ours[#ours + 1], theirs[#theirs + 1] = other, rank
        end
      end
    end
  end
  return graph
end

local function save(set, write)
  local attributes, elements, scales = set:map(ATTRIBUTES), set:map(SCALES):range()
  local flags = (set.inputs > 0 and HAS_PROJECTION or 0) + (attributes:count() > 0 and HAS_ATTRIBUTES or 0)
  write('iiii', set.dimensions, #elements, set.quantization + set.m * 256, flags)
  if set.inputs > 0 then write('is', set.inputs, set:buffer(PROJECTION)) end
  for rank, levels in ipairs(mutual_links(set, elements)) do
    local element, words = elements[rank], 3
    write('s', element)
    if flags >= HAS_ATTRIBUTES then write('s', attributes:get(element) or '') end
    for _, links in ipairs(levels) do words = words + 2 + #links end
    write('siii', raw(set, element), words, rank, #levels - 1)
    for level, links in ipairs(levels) do
      write('ii', #links, math.max(#links, level == 1 and 2 * set.m or set.m))
      for _, other in ipairs(links) do write('i', other) end
    end
    local length, range = struct.unpack('<I4I4', scales[rank])
    write('q', range, length)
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
