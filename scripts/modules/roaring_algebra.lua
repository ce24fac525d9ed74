#!lua name=roaring_algebra
-- Operations on whole Roaring bitmaps. They go chunk by chunk, so they need little memory, and a target may also be a source.

local module = redis.register_module{name = 'REDIS-ROARING', version = 10703, category = 'roaring'}
local store = redis.require('roaring_store')
local CHUNK_SIZE, LIST, RUNS, BITSET = store.CHUNK_SIZE, store.LIST, store.RUNS, store.BITSET
local form, expand, compress, new_scratch = store.form, store.expand, store.compress, store.new_scratch

local MERGE_BYTES = 4096 -- up to so much work, merging lists is faster than a bitset

-- Iterates over the chunks that any of the bitmaps has. With each comes a list of their entries, in which false stands for none.
local function aligned(bitmaps)
  local iterators, chunks, upcoming, entries = {}, {}, {}, {}
  for i, bitmap in ipairs(bitmaps) do
    iterators[i] = bitmap and store.containers(bitmap)
    if bitmap then chunks[i], upcoming[i] = iterators[i]() end
  end
  return function()
    local lowest
    for i = 1, #bitmaps do
      if chunks[i] and (not lowest or chunks[i] < lowest) then lowest = chunks[i] end
    end
    if not lowest then return nil end
    for i = 1, #bitmaps do
      entries[i] = chunks[i] == lowest and upcoming[i]
      if entries[i] then chunks[i], upcoming[i] = iterators[i]() end
    end
    return lowest, entries
  end
end

-- The work of one operation has the list `sources`, their `entries` for the current chunk, and the scratch bitsets `result` and `spare`.

-- Returns the words of a source's container, which are valid until the next call.
local function operand(work, i)
  local source, entry = work.sources[i], work.entries[i]
  if entry and form(entry) == BITSET then return store.bitset_of(source, entry):array('u32') end
  return expand(work.spare, source, entry).words
end

-- Combines the sources from `first` on with an array's method, and returns the words of the result.
local function fold(work, method, first)
  local words = expand(work.result, work.sources[first], work.entries[first]).words
  for i = first + 1, #work.sources do
    if work.entries[i] or method == 'band' then words[method](words, operand(work, i)) end
  end
  return words
end

local function exactly_one(work)
  work.seen = work.seen or new_scratch()
  local once, seen = expand(work.result, work.sources[1], work.entries[1]).words, work.seen.words
  seen:copy(once)
  for i = 2, #work.sources do
    local words = work.spare.words:copy(operand(work, i))
    once:bandnot(words)
    once:bor(words:bandnot(seen))
    seen:bor(words)
  end
end

-- An operation is a fold with `method`, or else has a function `combine`. If only one source has a chunk, `keeps_first` or `keeps_other`
-- says whether that container is the result.
local function operation(name)
  if name == 'AND' then return {method = 'band'} end
  if name == 'OR' then return {method = 'bor', keeps_first = true, keeps_other = true} end
  if name == 'XOR' then return {method = 'bxor', keeps_first = true, keeps_other = true} end
  if name == 'DIFF' then return {method = 'bandnot', keeps_first = true} end
  if name == 'DIFF1' then return {combine = function(work) fold(work, 'bor', 2):bandnot(operand(work, 1)) end, keeps_other = true} end
  if name == 'ANDOR' then return {combine = function(work) fold(work, 'bor', 2):band(operand(work, 1)) end} end
  module.check(name == 'ONE', 'ERR syntax error')
  return {combine = exactly_one, keeps_first = true, keeps_other = true}
end

-- Returns the index of the only entry of a list, or nil; whether any of them has runs; and whether they are short lists.
local function survey(entries)
  local count, index, has_runs, bytes = 0, nil, false, 0
  for i = 1, #entries do
    local entry = entries[i]
    if entry then
      local kind = form(entry)
      count, index, has_runs, bytes = count + 1, i, has_runs or kind == RUNS, bytes + (kind == LIST and #entry or math.huge)
    end
  end
  return count == 1 and index or nil, has_runs, bytes * #entries <= MERGE_BYTES
end

-- Is `fold` for lists, without a bitset.
local function merge(entries, method)
  local result = module.array('u16', entries[1] or '')
  for i = 2, #entries do result = result:merge(module.array('u16', entries[i] or ''), method) end
  return result
end

-- Stores an operation's result in a target that is empty or one of the sources. A missing source is false.
local function combine(name, target, sources)
  local op, work = operation(name), {sources = sources, result = new_scratch(), spare = new_scratch()}
  for chunk, entries in aligned(sources) do
    local only, has_runs, short = survey(entries)
    if only then
      local kept = only == 1 and op.keeps_first or only > 1 and op.keeps_other
      store.copy(target, chunk, sources[only], kept and entries[only])
    elseif short and op.method then
      local lows = merge(entries, op.method)
      store.put(target, chunk, lows:bytes(), #lows)
    else
      work.entries = entries
      if op.method then fold(work, op.method, 1) else op.combine(work) end
      compress(target, chunk, work.result, has_runs)
    end
  end
end

-- Returns the number of integers that two bitmaps share.
local function common(a, b)
  local count, work = 0, {sources = {a, b}, result = new_scratch(), spare = new_scratch()}
  for _, entries in aligned(work.sources) do
    if entries[1] and entries[2] then
      work.entries = entries
      fold(work, 'band', 1)
      count = count + work.result.bits:count_bits()
    end
  end
  return count
end

-- Stores the integers from 0 to a last one that the source lacks. It has no larger ones, and may be nil.
local function complement(target, source, last_chunk, last_low)
  local result, spare = new_scratch(), new_scratch()
  for chunk = 0, last_chunk do
    local entry = source and store.get(source, chunk)
    if entry or chunk == last_chunk then
      store.clear(result)
      store.fill(result, 0, chunk == last_chunk and last_low or CHUNK_SIZE - 1)
      result.words:bandnot(expand(spare, source, entry).words)
      compress(target, chunk, result, true)
    else
      store.put(target, chunk, store.FULL, CHUNK_SIZE)
    end
  end
end

-- Adds the integers from a first one up to an end, which it excludes.
local function add_range(bitmap, first_chunk, first_low, end_chunk, end_low)
  local scratch = new_scratch()
  for chunk = first_chunk, end_chunk do
    local from, to = chunk == first_chunk and first_low or 0, chunk == end_chunk and end_low or CHUNK_SIZE
    if to - from == CHUNK_SIZE then
      store.put(bitmap, chunk, store.FULL, CHUNK_SIZE)
    elseif to > from then
      store.fill(expand(scratch, bitmap, store.get(bitmap, chunk)), from, to - 1)
      compress(bitmap, chunk, scratch, true)
    end
  end
end

-- Gives each container its smallest form.
local function optimize(bitmap)
  local scratch = new_scratch()
  for chunk, entry in store.containers(bitmap) do compress(bitmap, chunk, expand(scratch, bitmap, entry), true) end
end

-- Returns the chunk and the low part of the smallest integer that a bitmap lacks.
local function first_absent(bitmap)
  local expected = 0
  for chunk, entry in store.containers(bitmap) do
    if chunk > expected then break end
    if store.cardinality(bitmap, entry) < CHUNK_SIZE then return chunk, expand(new_scratch(), bitmap, entry).bits:next_bit(0, false) end
    expected = chunk + 1
  end
  return expected, 0
end

-- Calls visit(chunk, low) for `count` integers in ascending order, after skipping some.
local function each(bitmap, skip, count, visit)
  for chunk, entry in store.containers(bitmap) do
    if count == 0 then return end
    local size = store.cardinality(bitmap, entry)
    if skip < size then
      local lows, last = store.lows(bitmap, entry), math.min(size, skip + count)
      for i = skip + 1, last do visit(chunk, lows[i]) end
      count = count - (last - skip)
    end
    skip = math.max(0, skip - size)
  end
end

redis.export{
  combine = combine, common = common, complement = complement, add_range = add_range, optimize = optimize, first_absent = first_absent,
  each = each,
}
