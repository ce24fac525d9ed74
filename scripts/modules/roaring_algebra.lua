#!lua name=roaring_algebra
-- Operations on whole Roaring bitmaps. They go chunk by chunk, so they need little memory, and a target may also be a source.

local module = redis.register_module{name = 'REDIS-ROARING', version = 10703, category = 'roaring'}
local store = redis.require('roaring_store')
local CHUNK_SIZE, LIST, RUNS, BITSET = store.CHUNK_SIZE, store.LIST, store.RUNS, store.BITSET
local form, expand, compress, new_scratch = store.form, store.expand, store.compress, store.new_scratch
local MERGE_BYTES, u16, merge, chunk_of = store.MERGE_BYTES, store.u16, module.merge, module.unkey

local FEW_BYTES = 512 -- of a list whose integers are faster looked up than made a bitset
local FEW_SOURCES = 8 -- which are faster compared than kept in a heap

-- Iterates over the encoded chunks that any of the bitmaps has. With each comes a list of their entries, in which false stands for none.
local function aligned(bitmaps)
  local n, iterators, keys, upcoming, entries = #bitmaps, {}, {}, {}, {}
  for i = 1, n do
    iterators[i] = bitmaps[i] and store.keyed(bitmaps[i])
    if bitmaps[i] then keys[i], upcoming[i] = iterators[i]() end
  end
  return function()
    local lowest = keys[1]
    for i = 2, n do
      local key = keys[i]
      if key and key ~= lowest and (not lowest or key < lowest) then lowest = key end
    end
    if not lowest then return nil end
    for i = 1, n do
      if keys[i] == lowest then entries[i], keys[i], upcoming[i] = upcoming[i], iterators[i]() else entries[i] = false end
    end
    return lowest, entries
  end
end

-- Restores a heap of cursors, which has the lowest key first, after its first has changed.
local function sift_down(heap)
  local at, cursor = 1, heap[1]
  while heap[2 * at] do
    local child = 2 * at
    if heap[child + 1] and heap[child + 1].key < heap[child].key then child = child + 1 end
    if cursor.key <= heap[child].key then break end
    heap[at], at = heap[child], child
  end
  heap[at] = cursor
end

-- Is `aligned` for many bitmaps, and visits only those that have a chunk. It also returns the list of these, which stands in for all:
-- it begins with the first bitmap, and has a single false for any others that lack the chunk.
local function aligned_many(bitmaps)
  local heap = {}
  for i, bitmap in ipairs(bitmaps) do
    if bitmap then
      local cursor = {index = i, advance = store.keyed(bitmap)}
      cursor.key, cursor.entry = cursor.advance()
      if cursor.key then heap[#heap + 1] = cursor end
    end
  end
  table.sort(heap, function(a, b) return a.key < b.key end)
  return function()
    if not heap[1] then return nil end
    local lowest, entries, sources = heap[1].key, {false}, {bitmaps[1]}
    while heap[1] and heap[1].key == lowest do
      local cursor = heap[1]
      local place = cursor.index == 1 and 1 or #entries + 1
      entries[place], sources[place] = cursor.entry, bitmaps[cursor.index]
      cursor.key, cursor.entry = cursor.advance()
      if not cursor.key then
        heap[1] = heap[#heap]
        heap[#heap] = nil
      end
      sift_down(heap)
    end
    if #entries < #bitmaps then entries[#entries + 1], sources[#sources + 1] = false, false end
    return lowest, entries, sources
  end
end

-- The work of one operation has the list `sources`, their `entries` for the current chunk, and the scratch bitsets `result` and `spare`.

local function begin_chunk(work, entries)
  work.entries, work.result = entries, work.result or new_scratch()
end

local function spare_of(work)
  work.spare = work.spare or new_scratch()
  return work.spare
end

-- Returns the words of a source's container, which are valid until the next call.
local function operand(work, i)
  local source, entry = work.sources[i], work.entries[i]
  if entry and form(entry) == BITSET then return store.bitset_of(source, entry):array('i32') end
  return expand(spare_of(work), source, entry).words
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
    local words = spare_of(work).words:copy(operand(work, i))
    once:bandnot(words)
    once:bor(words:bandnot(seen))
    seen:bor(words)
  end
end

-- The next two functions are `fold` and `exactly_one` for entries that are lists. They return such an entry.

local function fold_lists(entries, method, first)
  local result = entries[first] or ''
  for i = first + 1, #entries do result = merge('u16', result, entries[i] or '', method) end
  return result
end

local function exactly_one_list(entries)
  local once = entries[1] or ''
  local seen = once
  for i = 2, #entries do
    local list = entries[i] or ''
    once = merge('u16', merge('u16', once, list, 'bandnot'), merge('u16', list, seen, 'bandnot'), 'bor')
    seen = merge('u16', seen, list, 'bor')
  end
  return once
end

-- An operation is a fold with `method`; or the union of all sources but the first, combined with the first by `last`; or else ONE.
-- If only one source has a chunk, `keeps_first` or `keeps_other` says whether that container is the result.
-- With `filters`, the result is a part of the first source, so lists of any length give a list.
local function operation(name, count)
  if name == 'AND' then return {method = 'band', filters = true} end
  if name == 'OR' then return {method = 'bor', keeps_first = true, keeps_other = true} end
  if name == 'XOR' or name == 'ONE' and count == 2 then return {method = 'bxor', keeps_first = true, keeps_other = true} end
  if name == 'DIFF' then return {method = 'bandnot', filters = true, keeps_first = true} end
  if name == 'DIFF1' then return {last = 'bandnot', keeps_other = true} end
  if name == 'ANDOR' then return {last = 'band'} end
  module.check(name == 'ONE', 'ERR syntax error')
  return {keeps_first = true, keeps_other = true}
end

local function combine_lists(op, entries)
  if op.method then return fold_lists(entries, op.method, 1) end
  if op.last then return merge('u16', fold_lists(entries, 'bor', 2), entries[1] or '', op.last) end
  return exactly_one_list(entries)
end

local function combine_bitsets(op, work)
  if op.method then return fold(work, op.method, 1) end
  if not op.last then return exactly_one(work) end
  local words = fold(work, 'bor', 2)
  words[op.last](words, operand(work, 1))
end

-- Returns the index of the only entry of a list, or nil; whether any of them has runs; and their bytes if all are lists.
local function survey(entries)
  local count, index, has_runs, bytes = 0, nil, false, 0
  for i = 1, #entries do
    local entry = entries[i]
    if entry then
      count, index, bytes = count + 1, i, bytes + #entry
      if #entry % 2 == 1 then has_runs, bytes = has_runs or form(entry) == RUNS, math.huge end
    end
  end
  return count == 1 and index or nil, has_runs, bytes
end

-- Stores an operation's result in a target that is empty or one of the sources. A missing source is false.
local function combine(name, target, sources)
  local op, work, fresh, added = operation(name, #sources), {sources = sources}, target.count == 0, 0
  local map = target:map(store.CONTAINERS)
  for key, entries, present in (#sources > FEW_SOURCES and aligned_many or aligned)(sources) do
    work.sources = present or sources
    local only, has_runs, bytes = survey(entries)
    local list
    if only and not (only == 1 and op.keeps_first or only > 1 and op.keeps_other) then
      list = ''
    elseif bytes * #entries <= 2 * MERGE_BYTES or op.filters and bytes < math.huge then
      list = only and entries[only] or combine_lists(op, entries)
    elseif only then
      store.copy(target, chunk_of(key), work.sources[only], entries[only])
    else
      begin_chunk(work, entries)
      combine_bitsets(op, work)
      compress(target, chunk_of(key), work.result, has_runs)
    end
    if list and not fresh then
      store.put(target, chunk_of(key), list, #list / 2)
    elseif list and list ~= '' then -- there is nothing to replace
      map:set(key, list)
      added = added + #list / 2
    end
  end
  if added > 0 then target.count = target.count + added end
end

-- Returns how many low parts of a list a bitset has.
local function count_listed(bits, list)
  local count, band, rshift = 0, bit.band, bit.rshift
  for at = 1, #list, 2 do
    local low = u16(list, at)
    count = count + band(rshift(bits:u8(rshift(low, 3)), band(low, 7)), 1)
  end
  return count
end

-- Returns the number of integers that two bitmaps share. It ends early with a lower number as soon as it has found one, if `goal` is
-- 'any', or has missed one of b, if it is 'all'.
local function common(a, b, goal)
  local count, work = 0, {sources = {a, b}}
  for _, entries in aligned(work.sources) do
    local x, y, shared = entries[1], entries[2], 0
    local x_form, y_form = x and form(x), y and form(y)
    if x_form == LIST and y_form == LIST then
      shared = #merge('u16', x, y, 'band') / 2
    elseif x_form == BITSET and y_form == LIST and #y <= FEW_BYTES then
      shared = count_listed(store.bitset_of(a, x), y)
    elseif x_form == LIST and y_form == BITSET and #x <= FEW_BYTES then
      shared = count_listed(store.bitset_of(b, y), x)
    elseif x and y then
      begin_chunk(work, entries)
      fold(work, 'band', 1)
      shared = work.result.bits:count_bits()
    end
    count = count + shared
    if goal and (goal == 'any' and shared > 0 or goal == 'all' and shared < store.cardinality(b, y)) then break end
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
  local scratch, fresh, map = nil, bitmap.count == 0, bitmap:map(store.CONTAINERS)
  for chunk = first_chunk, end_chunk do
    local from, to = chunk == first_chunk and first_low or 0, chunk == end_chunk and end_low or CHUNK_SIZE
    if to - from == CHUNK_SIZE and fresh then -- there is nothing to replace
      map:set(module.key(chunk), store.FULL)
      bitmap.count = bitmap.count + CHUNK_SIZE
    elseif to - from == CHUNK_SIZE then
      store.put(bitmap, chunk, store.FULL, CHUNK_SIZE)
    elseif to > from and not store.add_run(bitmap, chunk, from, to - 1) then
      scratch = scratch or new_scratch()
      store.fill(expand(scratch, bitmap, store.get(bitmap, chunk)), from, to - 1)
      compress(bitmap, chunk, scratch, true)
    end
  end
end

-- Returns whether a list has more than two low parts for each run.
local function has_long_runs(list)
  local runs = 1
  for at = 3, #list, 2 do runs = runs + math.min(u16(list, at) - u16(list, at - 2) - 1, 1) end
  return 4 * runs < #list
end

-- Gives each container its smallest form.
local function optimize(bitmap)
  local scratch
  for chunk, entry in store.containers(bitmap) do
    if form(entry) ~= LIST or has_long_runs(entry) then
      scratch = scratch or new_scratch()
      compress(bitmap, chunk, expand(scratch, bitmap, entry), true)
    end
  end
end

-- Returns the smallest low part that a container lacks, or CHUNK_SIZE.
local function first_gap(bitmap, entry)
  if form(entry) == BITSET then return store.bitset_of(bitmap, entry):next_bit(0, false) or CHUNK_SIZE end
  if form(entry) == RUNS then return u16(entry, 1) > 0 and 0 or u16(entry, 3) + 1 end
  local low = 0
  while 2 * low < #entry and u16(entry, 2 * low + 1) == low do low = low + 1 end
  return low
end

-- Returns the chunk and the low part of the smallest integer that a bitmap lacks.
local function first_absent(bitmap)
  local expected = 0
  for chunk, entry in store.containers(bitmap) do
    if chunk > expected then break end
    local low = first_gap(bitmap, entry)
    if low < CHUNK_SIZE then return chunk, low end
    expected = chunk + 1
  end
  return expected, 0
end

-- Calls visit(chunk, lows, first, last) with the ranges of arrays that hold `count` integers in ascending order, after skipping some.
local function each(bitmap, skip, count, visit)
  for chunk, entry in store.containers(bitmap) do
    if count == 0 then return end
    local size = store.cardinality(bitmap, entry)
    if skip < size then
      local last = math.min(size, skip + count)
      visit(chunk, store.lows(bitmap, entry), skip + 1, last)
      count = count - (last - skip)
    end
    skip = math.max(0, skip - size)
  end
end

redis.export{
  combine = combine, common = common, complement = complement, add_range = add_range, optimize = optimize, first_absent = first_absent,
  each = each,
}
