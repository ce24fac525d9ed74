#!lua name=roaring_store
-- How a Roaring bitmap (Chambi, Lemire, Kaser and Godin, 2016) is stored.
--
-- An integer is split into its `low` 16 bits and the rest, its `chunk`. Chunks have up to 48 bits, so Lua's numbers hold them exactly.
-- The map CONTAINERS has an entry for each chunk that is not empty. It holds the low parts in one of three forms:
--
--   list     2n bytes       up to 4,096 sorted u16
--   runs     4n + 1 bytes   sorted pairs of u16: a run's first number and its length minus 1; then the mark 'r'
--   bitset   7 bytes        the number of a buffer of 65,536 bits, as u32; then the mark 'bit'
--
-- So an entry's length tells its form. A bitset has a buffer because the server then logs only the page that a write changes.
-- The buffer UNUSED is a stack of the u32 numbers of released buffers.
--
-- The field `count` is the number of integers, and `buffers` how many numbers were ever given to bitsets.

local module = redis.register_module{name = 'REDIS-ROARING', version = 10703, category = 'roaring'}

local CONTAINERS, UNUSED = 1, 1
local CHUNK_SIZE, BITSET_BYTES, MAX_LIST = 65536, 8192, 4096
local LIST, RUNS, BITSET = 0, 1, 3 -- what `form` returns
local RUNS_MARK, BITSET_MARK = 'r', 'bit'
local FULL = '\0\0\255\255' .. RUNS_MARK
local FIRST_BATCH, BATCH = 4, 256 -- entries that an iterator holds at once; many loops end early
local FEW_RUNS = 8 -- so many are found faster one by one
local MERGE_BYTES = 2048 -- up to this size, merging lists is faster than a bitset

local byte, char, floor = redis.lua.string.byte, redis.lua.string.char, redis.lua.math.floor
local key_of, array, merge = module.key, module.array, module.merge

-- Reading a container.

local function form(entry) return #entry % 2 == 0 and LIST or #entry % 4 end

-- Returns the u16 that begins at a position of a string.
local function u16(entry, at) return byte(entry, at) + 256 * byte(entry, at + 1) end

local function bitset_of(bitmap, entry) return bitmap:buffer(u16(entry, 1) + CHUNK_SIZE * u16(entry, 3)) end

local function cardinality(bitmap, entry)
  if not entry then return 0 end
  if #entry % 2 == 0 then return #entry / 2 end
  if form(entry) == BITSET then return bitset_of(bitmap, entry):count_bits() end
  local count = 0
  for at = 3, #entry, 4 do count = count + u16(entry, at) + 1 end
  return count
end

local function get(bitmap, chunk) return bitmap:map(CONTAINERS):get(key_of(chunk)) end

local function has(bitmap, entry, low)
  if #entry == 2 then return u16(entry, 1) == low end
  if #entry % 2 == 0 then
    local _, found = array('u16', entry):search(low)
    return found
  end
  if #entry % 4 == BITSET then return bitset_of(bitmap, entry):bit(low) end
  local from, to = 0, (#entry - #RUNS_MARK) / 4 -- the last run that begins at or before `low` lies here
  while to - from > 1 do
    local middle = floor((from + to) / 2)
    if u16(entry, 4 * middle + 1) <= low then from = middle else to = middle end
  end
  local first = u16(entry, 4 * from + 1)
  return low >= first and low <= first + u16(entry, 4 * from + 3)
end

local function contains(bitmap, chunk, low)
  local entry = bitmap:map(CONTAINERS):get(key_of(chunk))
  return entry and has(bitmap, entry, low)
end

-- Iterates over the encoded chunks and their entries in ascending order. The loop may change the chunk at which it stands.
local function keyed(bitmap)
  local i, size, keys, entries = 0, FIRST_BATCH, bitmap:map(CONTAINERS):range(nil, nil, FIRST_BATCH)
  return function()
    if i == size then
      size = math.min(8 * size, BATCH)
      i, keys, entries = 0, bitmap:map(CONTAINERS):range(keys[i] .. '\0', nil, size)
    end
    i = i + 1
    return keys[i], entries[i]
  end
end

-- Is `keyed` with the chunks as numbers.
local function containers(bitmap)
  local following = keyed(bitmap)
  return function()
    local key, entry = following()
    return key and module.unkey(key), entry
  end
end

-- Every change of many integers works on a scratch bitset, whatever form the container has. That is a table with two views of the same
-- bytes: the buffer `bits`, and the array `words`, whose elements are signed like the results of the library `bit`.

local function new_scratch()
  local bits = module.buffer(BITSET_BYTES)
  return {bits = bits, words = bits:array('i32')}
end

local function clear(scratch) scratch.words:bxor(scratch.words) end

-- Sets the bits from `first` to `last`.
local function fill(scratch, first, last)
  local words, i, j = scratch.words, floor(first / 32) + 1, floor(last / 32) + 1
  local head, tail = bit.lshift(-1, first % 32), bit.rshift(-1, 31 - last % 32)
  if i == j then
    words[i] = bit.bor(words[i], bit.band(head, tail))
    return
  end
  words[i], words[j] = bit.bor(words[i], head), bit.bor(words[j], tail)
  if j - i > 64 then
    words:slice(i + 1, j - 1):fill(-1)
  else
    for k = i + 1, j - 1 do words[k] = -1 end
  end
end

-- Makes the scratch bitset equal to a container, which may be nil, and returns it.
local function expand(scratch, bitmap, entry)
  if entry and form(entry) == BITSET then
    scratch.words:copy(bitset_of(bitmap, entry):array('i32'))
    return scratch
  end
  clear(scratch)
  if entry and form(entry) == LIST then
    scratch.bits:set_bits_at(array('u16', entry), true)
  elseif entry then
    for at = 1, #entry - 4, 4 do fill(scratch, u16(entry, at), u16(entry, at) + u16(entry, at + 2)) end
  end
  return scratch
end

-- Returns the low parts of a container as a sorted array.
local function lows(bitmap, entry)
  if form(entry) == LIST then return array('u16', entry) end
  local bits = form(entry) == BITSET and bitset_of(bitmap, entry) or expand(new_scratch(), bitmap, entry).bits
  return bits:bit_positions('u16')
end

-- Writing a container.

local function allocate_buffer(bitmap)
  local unused = bitmap:buffer(UNUSED)
  local top = unused:size() - 4
  if top < 0 then
    bitmap.buffers = bitmap.buffers + 1
    return UNUSED + bitmap.buffers
  end
  local number = unused:u32(top)
  unused:resize(top)
  return number
end

local function release_buffer(bitmap, entry)
  local unused = bitmap:buffer(UNUSED)
  local top = unused:size()
  bitset_of(bitmap, entry):resize(0)
  unused:resize(top + 4)
  unused:write(top, entry:sub(1, 4))
end

-- Replaces a chunk's entry by that of a list or of runs, which has `count` integers.
local function put(bitmap, chunk, entry, count)
  local key, map = key_of(chunk), bitmap:map(CONTAINERS)
  local old = map:get(key)
  if entry == (old or '') then return end
  bitmap.count = bitmap.count - cardinality(bitmap, old) + count
  if old and form(old) == BITSET then release_buffer(bitmap, old) end
  if count == 0 then map:delete(key) else map:set(key, entry) end
end

local function put_bitset(bitmap, chunk, words, count)
  local entry = get(bitmap, chunk)
  bitmap.count = bitmap.count - cardinality(bitmap, entry) + count
  if not entry or form(entry) ~= BITSET then
    entry = struct.pack('<I4', allocate_buffer(bitmap)) .. BITSET_MARK
    bitmap:map(CONTAINERS):set(key_of(chunk), entry)
    bitset_of(bitmap, entry):resize(BITSET_BYTES)
  end
  bitset_of(bitmap, entry):array('i32'):copy(words)
end

-- Returns an array of each run's first number and its length minus 1, or nil if that would have more than `most` elements.
local function many_runs(words, most)
  local edges, carry = new_scratch(), 0 -- the bits that differ from the one before
  local edge_words, bor, bxor, lshift, rshift = edges.words, bit.bor, bit.bxor, bit.lshift, bit.rshift
  for i = 1, #words do
    local word = words[i]
    edge_words[i], carry = bxor(word, bor(lshift(word, 1), carry)), rshift(word, 31)
  end
  local size = edges.bits:count_bits() + carry
  if size > most then return nil end
  local positions, runs = edges.bits:bit_positions('u16'), array('u16', size)
  for i = 1, size - 2 * carry, 2 do runs[i], runs[i + 1] = positions[i], positions[i + 1] - positions[i] - 1 end
  if carry == 1 then runs[size - 1], runs[size] = positions[size - 1], CHUNK_SIZE - positions[size - 1] - 1 end
  return runs
end

-- Returns the entry of the runs of a scratch bitset with `count` bits, or nil if another form is at least as small.
local function as_runs(scratch, count)
  local bits, runs, most = scratch.bits, {}, math.min(count, MAX_LIST) - 2
  local first = bits:next_bit(0)
  while first and #runs < 2 * FEW_RUNS do
    if #runs + 2 > most then return nil end
    local after = bits:next_bit(first, false) or CHUNK_SIZE
    runs[#runs + 1] = first
    runs[#runs + 1] = after - first - 1
    first = bits:next_bit(after)
  end
  if first then runs = many_runs(scratch.words, most) else runs = array('u16', runs) end
  return runs and runs:bytes() .. RUNS_MARK
end

-- Replaces a container by a scratch bitset. Looking for runs takes time, so the caller says whether they are likely.
local function compress(bitmap, chunk, scratch, try_runs)
  local count = scratch.bits:count_bits()
  local entry = count == 0 and '' or count == CHUNK_SIZE and FULL or try_runs and as_runs(scratch, count)
  if not entry and count > MAX_LIST then return put_bitset(bitmap, chunk, scratch.words, count) end
  put(bitmap, chunk, entry or scratch.bits:bit_positions('u16'):bytes(), count)
end

-- Replaces a container by the entry of another bitmap.
local function copy(bitmap, chunk, source, entry)
  if form(entry) == BITSET then return put_bitset(bitmap, chunk, bitset_of(source, entry):array('i32'), cardinality(source, entry)) end
  put(bitmap, chunk, entry, cardinality(source, entry))
end

local function set_in_scratch(bitmap, chunk, entry, list, on, scratch)
  expand(scratch, bitmap, entry).bits:set_bits_at(array('u16', list), on)
  compress(bitmap, chunk, scratch, form(entry) == RUNS)
end

local function set_in_list(bitmap, key, entry, low, on)
  local index, found = 1, false
  if entry ~= '' then index, found = array('u16', entry):search(low) end
  if found == on then return found end
  local before = 2 * (index - 1)
  entry = entry:sub(1, before) .. (on and char(low % 256, floor(low / 256)) or '') .. entry:sub(before + (on and 1 or 3))
  if entry == '' then bitmap:map(CONTAINERS):delete(key) else bitmap:map(CONTAINERS):set(key, entry) end
  bitmap.count = bitmap.count + (on and 1 or -1)
  return found
end

-- Adds or removes one integer, and returns whether it was there.
local function set(bitmap, chunk, low, on)
  local key = key_of(chunk)
  local entry = bitmap:map(CONTAINERS):get(key) or ''
  if #entry % 2 == 0 and #entry < 2 * MAX_LIST then return set_in_list(bitmap, key, entry, low, on) end
  local bits = #entry % 4 == BITSET and bitset_of(bitmap, entry)
  if (bits and bits:bit(low) or not bits and has(bitmap, entry, low)) == on then return on end
  if bits and (on or bits:count_bits() > MAX_LIST + 1) then
    bits:set_bit(low, on)
    bitmap.count = bitmap.count + (on and 1 or -1)
  else -- the form may change
    set_in_scratch(bitmap, chunk, entry, {low}, on, new_scratch())
  end
  return not on
end

-- Returns the entry of a list of low parts in any order, which it sorts.
local function as_list(list)
  table.sort(list)
  local n = 1
  for i = 2, #list do
    if list[i] ~= list[n] then n, list[n + 1] = n + 1, list[i] end
  end
  return array('u16', list):bytes(1, n)
end

-- Adds or removes the low parts in a list. The scratch bitset may be nil. Returns it, or the one that it has made.
local function set_many(bitmap, chunk, list, on, scratch)
  local entry = #list > 1 and get(bitmap, chunk) or ''
  local kind = form(entry)
  if #list > 1 and kind == LIST and #entry + 16 * #list <= MERGE_BYTES then
    entry = merge('u16', entry, as_list(list), on and 'bor' or 'bandnot')
    put(bitmap, chunk, entry, #entry / 2)
  elseif #list <= (kind == BITSET and 16 or kind == LIST and 4 or 2) then -- so few changes are faster one by one
    for i = 1, #list do set(bitmap, chunk, list[i], on) end
  else
    scratch = scratch or new_scratch()
    set_in_scratch(bitmap, chunk, entry, list, on, scratch)
  end
  return scratch
end

-- Adds the low parts from `first` to `last` if the container has runs, or is missing, and that remains its smallest form.
-- Returns whether it has done so.
local function add_run(bitmap, chunk, first, last)
  local entry = get(bitmap, chunk) or RUNS_MARK
  if form(entry) ~= RUNS then return false end
  local count, before, after = 0, 0, #entry -- the entry keeps its bytes up to `before`, and from `after` on
  for at = 1, #entry - 4, 4 do
    local from = u16(entry, at)
    local to = from + u16(entry, at + 2)
    if to < first - 1 then
      count, before = count + to - from + 1, at + 3
    elseif from > last + 1 then
      count, after = count + to - from + 1, math.min(after, at)
    else
      first, last = math.min(first, from), math.max(last, to)
    end
  end
  entry, count = entry:sub(1, before) .. struct.pack('<I2I2', first, last - first) .. entry:sub(after), count + last - first + 1
  if (#entry - #RUNS_MARK) / 2 > math.min(count, MAX_LIST) - 2 then return false end
  put(bitmap, chunk, entry, count)
  return true
end

local function last_bit(bits)
  local at = BITSET_BYTES - 4
  while bits:u32(at) == 0 do at = at - 4 end
  local _, exponent = math.frexp(bits:u32(at))
  return 8 * at + exponent - 1
end

-- Returns the chunk and the low part of the smallest or the largest integer, or nil.
local function extreme(bitmap, largest)
  local key, entry = bitmap:map(CONTAINERS):at(largest and -1 or 1)
  if not key then return nil end
  local chunk, kind = module.unkey(key), form(entry)
  if kind == BITSET then return chunk, largest and last_bit(bitset_of(bitmap, entry)) or bitset_of(bitmap, entry):next_bit(0) end
  if not largest then return chunk, u16(entry, 1) end
  return chunk, kind == LIST and u16(entry, #entry - 1) or u16(entry, #entry - 4) + u16(entry, #entry - 2)
end

redis.export{
  CHUNK_SIZE = CHUNK_SIZE, BITSET_BYTES = BITSET_BYTES, MAX_LIST = MAX_LIST, LIST = LIST, RUNS = RUNS, BITSET = BITSET,
  RUNS_MARK = RUNS_MARK, FULL = FULL, CONTAINERS = CONTAINERS, MERGE_BYTES = MERGE_BYTES, u16 = u16, keyed = keyed,
  form = form, bitset_of = bitset_of, cardinality = cardinality, get = get, contains = contains, containers = containers, lows = lows,
  extreme = extreme, new_scratch = new_scratch, clear = clear, fill = fill, expand = expand,
  put = put, compress = compress, copy = copy, set = set, set_many = set_many, add_run = add_run,
}
