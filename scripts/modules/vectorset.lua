#!lua name=vectorset
-- Vector sets, with the commands and replies of Redis 8.8.

local module = redis.register_module{name = 'vectorset', version = 1}
local format, compile = redis.require('vectorset_rdb'), redis.require('vectorset_filter').compile
local store = redis.require('vectorset_store')
local SCALES, ATTRIBUTES, VECTORS, FLOATS, BYTES = store.SCALES, store.ATTRIBUTES, store.VECTORS, store.FLOATS, store.BYTES
local SIGNS, MAX_DIMENSIONS, MIN_M, MAX_M = store.SIGNS, store.MAX_DIMENSIONS, store.MIN_M, store.MAX_M
local configure, add_projection, project = store.configure, store.add_projection, store.project
local encode, decode, raw = store.encode, store.decode, store.raw

local check = module.check
local DEFAULT_M, DEFAULT_COUNT, SEARCH_EFFORT, MAX_EFFORT = 16, 10, 100, 1000000
local BAD_VECTOR = 'ERR invalid vector specification'

-- A user's type may have had this name first. The high version keeps each from opening the other's values.
local Set = module.type{
  name = 'vectorset', version = 880, fields = {'quantization', 'dimensions', 'm', 'inputs'},
  rdb = {version = 0, save = format.save, load = format.load},
}

local function check_arity(ok, name)
  if not ok then check(false, "ERR wrong number of arguments for '" .. name .. "' command") end
end

local function integer(text, least, most, problem)
  local n = text and (text == '0' or text:find('^%-?[1-9]%d*$')) and tonumber(text)
  return check(n and n >= least and n <= most and n, problem)
end

-- Reads `FP32 blob` or `VALUES n x...` from a position of the arguments. Returns an array of floats, and the next position.
local function read_vector(args, at)
  local form, text = (args[at] or ''):upper(), check(args[at + 1], BAD_VECTOR)
  if form == 'FP32' then
    check(#text > 0 and #text % 4 == 0 and #text <= 4 * MAX_DIMENSIONS, BAD_VECTOR)
    return module.array('f32', text), at + 2
  end
  check(form == 'VALUES', BAD_VECTOR)
  local n = integer(text, 1, math.min(MAX_DIMENSIONS, #args - at - 1), BAD_VECTOR)
  local vector = module.array('f32', n)
  for i = 1, n do vector[i] = tonumber(args[at + 1 + i]) or check(false, BAD_VECTOR) end
  return vector, at + 2 + n
end

local function check_dimensions(ok, set, vector)
  if not ok then check(false, string.format('ERR Vector dimension mismatch - got %d but set has %d', #vector, set.dimensions)) end
end

local function reduce(set, vector)
  if #vector ~= set.inputs then
    check(false, string.format('ERR Input dimension mismatch for projection - got %d but projection expects %d', #vector, set.inputs))
  end
  return project(set, vector)
end

local function set_attributes(set, element, text)
  if text == '' then set:map(ATTRIBUTES):delete(element) else set:map(ATTRIBUTES):set(element, text) end
end

-- Returns the set if it has the element.
local function holder(key, element)
  local set = Set.open(key)
  return set and set:map(SCALES):get(element) and set
end

local function add_options(args, at)
  local quantization, m, effort, attributes = BYTES, DEFAULT_M, nil, nil
  while at <= #args do
    local word, value = args[at]:upper(), args[at + 1]
    if word == 'NOQUANT' or word == 'Q8' or word == 'BIN' then
      quantization = word == 'NOQUANT' and FLOATS or word == 'Q8' and BYTES or SIGNS
    elseif word == 'EF' and value then
      effort, at = integer(value, 1, MAX_EFFORT, 'ERR invalid EF'), at + 1
    elseif word == 'M' and value then
      m, at = integer(value, MIN_M, MAX_M, 'ERR invalid M'), at + 1
    elseif word == 'SETATTR' and value then
      attributes, at = value, at + 1
    else
      check(word == 'CAS', 'ERR invalid option after element') -- the graph is always built in the background
    end
    at = at + 1
  end
  return quantization, m, effort, attributes
end

module.command{
  syntax = 'VADD key argument...',
  summary = 'Adds an element with its vector to a vector set, or replaces its vector.',
  flags = {'verbatim'},
  callback = function(key, args)
    check_arity(#args >= 3, 'VADD')
    local reduced = args[1]:upper() == 'REDUCE' and integer(args[2], 1, MAX_DIMENSIONS, BAD_VECTOR)
    local vector, at = read_vector(args, reduced and 3 or 1)
    check(not reduced or reduced <= #vector, BAD_VECTOR)
    check_arity(args[at], 'VADD')
    local element, quantization, m, effort, attributes = args[at], add_options(args, at + 1)
    local set, vectors = Set.open(key), nil
    if set then
      check(quantization == set.quantization, 'ERR asked quantization mismatch with existing vector set')
      check(m == set.m, 'ERR asked M value mismatch with existing vector set')
      check_dimensions(set.dimensions == (set.inputs == 0 and #vector or reduced), set, vector)
      check(not reduced or set.inputs > 0, 'ERR cannot add projection to existing set without projection')
      vectors = set:vectors(VECTORS)
    else
      set = Set.create(key)
      vectors = configure(set, quantization, reduced or #vector, m, effort)
      if reduced then add_projection(set, #vector) end
    end
    local blob, scales = encode(set, reduced and reduce(set, vector) or vector)
    set:map(SCALES):set(element, scales)
    if attributes then set_attributes(set, element, attributes) end
    return vectors:put(element, blob)
  end,
}

-- Reads what VSIM compares with. Returns its stored form, and the next position.
local function read_query(set, args)
  if args[1]:upper() == 'ELE' then return check(set:vectors(VECTORS):get(args[2]), 'ERR element not found in set'), 3 end
  local vector, at = read_vector(args, 1)
  if set.inputs > 0 and #vector ~= set.dimensions then vector = reduce(set, vector) end
  check_dimensions(#vector == set.dimensions, set, vector)
  return (encode(set, vector)), at
end

local function search_options(args, at)
  local o = {count = DEFAULT_COUNT, effort = SEARCH_EFFORT, radius = 1}
  while at <= #args do
    local word, value = args[at]:upper(), args[at + 1]
    if word == 'WITHSCORES' or word == 'WITHATTRIBS' or word == 'TRUTH' or word == 'NOTHREAD' then
      o[word], at = true, at - 1
    elseif word == 'COUNT' and value then
      o.count = integer(value, 1, 2 ^ 63, 'ERR invalid COUNT')
    elseif word == 'EF' and value then
      o.effort = integer(value, 1, MAX_EFFORT, 'ERR invalid EF')
    elseif word == 'EPSILON' and value then
      o.radius = check((tonumber(value) or 0) > 0 and tonumber(value), 'ERR invalid EPSILON')
    elseif word == 'FILTER' and value then
      o.filter = compile(value)
    else
      check(word == 'FILTER-EF' and value, 'ERR syntax error in VSIM command')
      o.filter_effort = integer(value, 1, 2 ^ 63, 'ERR invalid FILTER-EF')
    end
    at = at + 2
  end
  return o
end

-- Returns the nearest elements that pass the filter, and their distances. A FILTER-EF below Redis's default limits the candidates.
local function search(set, query, o)
  local vectors, attributes = set:vectors(VECTORS), set:map(ATTRIBUTES)
  local accept = o.filter and function(element) return o.filter(attributes:get(element)) end
  if not accept or o.TRUTH or (o.filter_effort or math.huge) >= 100 * o.count then
    return vectors:nearest(query, math.min(o.count, vectors:count()), {effort = o.effort, exact = o.TRUTH, accept = accept})
  end
  local candidates, all = vectors:nearest(query, math.min(o.filter_effort * set.m, vectors:count()), {effort = o.effort})
  local found, distances = {}, {}
  for i, element in ipairs(candidates) do
    if #found < o.count and accept(element) then found[#found + 1], distances[#found + 1] = element, all[i] end
  end
  return found, distances
end

-- Maps a cosine distance to a similarity from 0 to 1.
local function score(distance) return {double = math.max(0, math.min(1, 1 - distance / 2))} end

module.command{
  syntax = 'VSIM key argument...',
  summary = 'Returns the elements of a vector set that are most similar to a vector or an element.',
  flags = {'no-writes'},
  callback = function(key, args)
    check_arity(#args >= 2, 'VSIM')
    local set = Set.open(key)
    if not set then return {} end
    local query, at = read_query(set, args)
    local o, attributes, reply = search_options(args, at), set:map(ATTRIBUTES), {}
    local found, distances = search(set, query, o)
    local nested = o.WITHSCORES and o.WITHATTRIBS and module.protocol() == 3
    for i, element in ipairs(found) do
      if math.min(distances[i], 2) > 2 * o.radius then break end
      local details = nested and {} or reply
      reply[#reply + 1] = element
      if o.WITHSCORES then details[#details + 1] = score(distances[i]) end
      if o.WITHATTRIBS then details[#details + 1] = attributes:get(element) or module.null end
      if nested then reply[#reply + 1] = details end
    end
    return (o.WITHSCORES or o.WITHATTRIBS) and module.protocol() == 3 and {ordered = reply} or reply
  end,
}

module.command{
  syntax = 'VREM key element',
  summary = 'Removes an element from a vector set.',
  flags = {'verbatim', 'allow-oom'},
  callback = function(key, element)
    local set = holder(key, element)
    if not set then return false end
    set:vectors(VECTORS):remove(element)
    set:map(ATTRIBUTES):delete(element)
    set:map(SCALES):delete(element)
    if set:map(SCALES):count() == 0 then set:delete() end
    return true
  end,
}

module.command{
  syntax = 'VCARD key',
  summary = 'Counts the elements of a vector set.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local set = Set.open(key)
    return set and set:map(SCALES):count() or 0
  end,
}

module.command{
  syntax = 'VDIM key',
  summary = 'Returns how many dimensions the stored vectors of a vector set have.',
  flags = {'no-writes', 'fast'},
  callback = function(key) return check(Set.open(key), 'ERR key does not exist').dimensions end,
}

module.command{
  syntax = 'VISMEMBER key element',
  summary = 'Tests whether a vector set has an element.',
  flags = {'no-writes', 'fast'},
  callback = function(key, element) return holder(key, element) ~= nil end,
}

local function quantization_name(set)
  return {ok = set.quantization == FLOATS and 'f32' or set.quantization == BYTES and 'int8' or 'bin'}
end

module.command{
  syntax = 'VEMB key element [RAW]',
  summary = "Returns an element's vector, as precisely as it is stored.",
  flags = {'no-writes', 'fast'},
  errors = {syntax = 'ERR invalid option'},
  callback = function(key, element, as_stored)
    local set = holder(key, element)
    if not set then return nil end
    if as_stored then
      local length, range = struct.unpack('<ff', set:map(SCALES):get(element))
      return {quantization_name(set), raw(set, element), {double = length}, set.quantization == BYTES and {double = range} or nil}
    end
    local reply = decode(set, element):list()
    for i, x in ipairs(reply) do reply[i] = {double = x} end
    return reply
  end,
}

local function with_scores(set, element, neighbours)
  local a, reply = decode(set, element), {}
  for i, neighbour in ipairs(neighbours) do
    local b = decode(set, neighbour)
    local lengths = math.sqrt(a:dot(a) * b:dot(b))
    reply[2 * i - 1], reply[2 * i] = neighbour, score(lengths > 0 and 1 - a:dot(b) / lengths or 1)
  end
  return {ordered = reply}
end

module.command{
  syntax = 'VLINKS key element [WITHSCORES]',
  summary = "Returns an element's neighbours on each level of the graph, from the top.",
  flags = {'no-writes', 'fast'},
  errors = {syntax = "ERR wrong number of arguments for 'VLINKS' command"},
  callback = function(key, element, scores)
    local set, reply = holder(key, element), {}
    if not set then return nil end
    for _, neighbours in ipairs(set:vectors(VECTORS):links(element)) do
      table.insert(reply, 1, scores and with_scores(set, element, neighbours) or neighbours)
    end
    return reply
  end,
}

module.command{
  syntax = 'VINFO key',
  summary = 'Returns the settings and the size of a vector set.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local set = Set.open(key)
    if not set then return {null_array = true} end
    local size = set:map(SCALES):count()
    local expected_level = math.floor(math.log(size) / math.log(set.m)) -- each node derives a graph of its own
    return {ordered = {{ok = 'quant-type'}, quantization_name(set), {ok = 'hnsw-m'}, set.m, {ok = 'vector-dim'}, set.dimensions,
      {ok = 'projection-input-dim'}, set.inputs, {ok = 'size'}, size, {ok = 'max-level'}, expected_level,
      {ok = 'attributes-count'}, set:map(ATTRIBUTES):count(), {ok = 'vset-uid'}, 0, {ok = 'hnsw-max-node-uid'}, size}}
  end,
}

module.command{
  syntax = 'VSETATTR key element json',
  summary = "Sets an element's attributes for filters. An empty string removes them.",
  flags = {'verbatim', 'fast'},
  callback = function(key, element, text)
    local set = holder(key, element)
    if set then set_attributes(set, element, text) end
    return set ~= nil
  end,
}

module.command{
  syntax = 'VGETATTR key element',
  summary = "Returns an element's attributes.",
  flags = {'no-writes', 'fast'},
  callback = function(key, element)
    local set = Set.open(key)
    return set and set:map(ATTRIBUTES):get(element)
  end,
}

module.command{
  syntax = 'VRANDMEMBER key [count]',
  summary = 'Picks elements of a vector set at random. A negative count allows repetitions.',
  errors = {syntax = "ERR wrong number of arguments for 'VRANDMEMBER' command"},
  flags = {'no-writes'},
  callback = function(key, text)
    local count = text and integer(text, -2 ^ 63, 2 ^ 63, 'ERR COUNT value is not an integer')
    local set = count ~= 0 and Set.open(key)
    if not set then return count and {} end
    local elements, reply, moved = set:map(SCALES), {}, {}
    local size = elements:count()
    if not count then return (elements:at(math.random(size))) end
    for i = 1, -count do
      reply[i] = elements:at(math.random(size))
      module.charge(#reply[i] + 48)
    end
    for i = 1, math.min(count, size) do -- a Fisher-Yates shuffle that stores only the ranks that it has moved
      local j = math.random(i, size)
      reply[i], moved[j] = elements:at(moved[j] or j), moved[i] or i
    end
    return reply
  end,
}

local function check_bound(text, which)
  if text ~= '-' and text ~= '+' and not text:find('^[[(].') then check(false, 'ERR invalid ' .. which .. ' range format') end
end

-- Returns the rank of the first element at a bound, or behind it if the bound has that bracket.
local function rank_of(elements, bound, skipping)
  local rank, exists = elements:rank(bound:sub(2))
  return exists and bound:sub(1, 1) == skipping and rank + 1 or rank
end

module.command{
  syntax = 'VRANGE key start end [count]',
  summary = 'Returns the elements of a vector set whose names lie in a range.',
  errors = {syntax = "ERR wrong number of arguments for 'VRANGE' command"},
  flags = {'no-writes'},
  callback = function(key, from, to, text)
    local count = text and integer(text, -2 ^ 63, 2 ^ 63, 'ERR invalid COUNT value') or -1
    check_bound(from, 'start')
    check_bound(to, 'end')
    check(from ~= '+' and to ~= '-', "ERR '-' can only be used as first argument, '+' only as second")
    local set = Set.open(key)
    if not set then return {} end
    local elements = set:map(SCALES)
    local first, last = rank_of(elements, from, '('), to == '+' and elements:count() or rank_of(elements, to, '[') - 1
    if count >= 0 then last = math.min(last, first + count - 1) end
    return first <= last and elements:slice(first, last) or {}
  end,
}
