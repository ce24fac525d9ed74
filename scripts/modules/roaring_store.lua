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
local BATCH = 256 -- entries that an iterator holds at once

-- Reading a container.

local function form(entry) return #entry % 2 == 0 and LIST or #entry % 4 end

local function bitset_of(bitmap, entry) return bitmap:buffer((struct.unpack('<I4', entry))) end

-- Returns two arrays: the first numbers of the runs, and their lengths minus 1.
local function runs_of(entry)
  local bytes, count = module.buffer(entry), (#entry - #RUNS_MARK) / 4
  return bytes:array('u16', 0, count, 4), bytes:array('u16', 2, count, 4)
end

local function cardinality(bitmap, entry)
  if not entry then return 0 end
  if form(entry) == LIST then return #entry / 2 end
  if form(entry) == BITSET then return bitset_of(bitmap, entry):count_bits() end
  local _, lengths = runs_of(entry)
  return lengths:sum() + #lengths
end

local function get(bitmap, chunk) return bitmap:map(CONTAINERS):get(module.key(chunk)) end

local function contains(bitmap, chunk, low)
  local entry = get(bitmap, chunk)
  if not entry then return false end
  if form(entry) == BITSET then return bitset_of(bitmap, entry):bit(low) end
  if form(entry) == LIST then
    local _, found = module.array('u16', entry):search(low)
    return found
  end
  local firsts, lengths = runs_of(entry)
  local after, found = firsts:search(low)
  return found or after > 1 and low <= firsts[after - 1] + lengths[after - 1]
end

-- Iterates over the chunks and their entries in ascending order. The loop may change the chunk at which it stands.
local function containers(bitmap)
  local keys, entries = bitmap:map(CONTAINERS):range(nil, nil, BATCH)
  local i = 0
  return function()
    if i == BATCH then
      keys, entries = bitmap:map(CONTAINERS):range(keys[i] .. '\0', nil, BATCH)
      i = 0
    end
    i = i + 1
    if keys[i] then return module.unkey(keys[i]), entries[i] end
  end
end

-- Every change of many integers works on a scratch bitset, whatever form the container has. That is a table with two views of the same
-- bytes: the buffer `bits`, and the array `words`.

local function new_scratch()
  local bits = module.buffer(BITSET_BYTES)
  return {bits = bits, words = bits:array('u32')}
end

local function clear(scratch) scratch.words:bxor(scratch.words) end

-- Sets the bits from `first` to `last`.
local function fill(scratch, first, last)
  while first <= last do
    local word, width = math.floor(first / 32), math.min(32 - first % 32, last - first + 1)
    if width < 32 then
      scratch.bits:set_bits(first, width, 2 ^ width - 1)
    else
      width = (last - first + 1) - (last - first + 1) % 32
      scratch.words:slice(word + 1, word + width / 32):fill(2 ^ 32 - 1)
    end
    first = first + width
  end
end

-- Makes the scratch bitset equal to a container, which may be nil, and returns it.
local function expand(scratch, bitmap, entry)
  if entry and form(entry) == BITSET then
    scratch.words:copy(bitset_of(bitmap, entry):array('u32'))
    return scratch
  end
  clear(scratch)
  if entry and form(entry) == LIST then
    scratch.bits:set_bits_at(module.array('u16', entry), true)
  elseif entry then
    local firsts, lengths = runs_of(entry)
    for i = 1, #firsts do fill(scratch, firsts[i], firsts[i] + lengths[i]) end
  end
  return scratch
end

-- Returns the low parts of a container as a sorted array.
local function lows(bitmap, entry)
  if form(entry) == LIST then return module.array('u16', entry) end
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
  local key, map = module.key(chunk), bitmap:map(CONTAINERS)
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
    bitmap:map(CONTAINERS):set(module.key(chunk), entry)
    bitset_of(bitmap, entry):resize(BITSET_BYTES)
  end
  bitset_of(bitmap, entry):array('u32'):copy(words)
end

-- Returns the entry of the runs of a bitset with `count` bits, or nil if another form is at least as small.
local function as_runs(bits, count)
  local runs, most = {}, math.min(count, MAX_LIST) - 2
  local first = bits:next_bit(0)
  while first do
    if #runs + 2 > most then return nil end
    local after = bits:next_bit(first, false) or CHUNK_SIZE
    runs[#runs + 1] = first
    runs[#runs + 1] = after - first - 1
    first = bits:next_bit(after)
  end
  return module.array('u16', runs):bytes() .. RUNS_MARK
end

-- Replaces a container by a scratch bitset. Looking for runs takes time, so the caller says whether they are likely.
local function compress(bitmap, chunk, scratch, try_runs)
  local count = scratch.bits:count_bits()
  local entry = count == 0 and '' or count == CHUNK_SIZE and FULL or try_runs and as_runs(scratch.bits, count)
  if not entry and count > MAX_LIST then return put_bitset(bitmap, chunk, scratch.words, count) end
  put(bitmap, chunk, entry or scratch.bits:bit_positions('u16'):bytes(), count)
end

-- Replaces a container by the entry of another bitmap, which may be nil.
local function copy(bitmap, chunk, source, entry)
  if entry and form(entry) == BITSET then
    return put_bitset(bitmap, chunk, bitset_of(source, entry):array('u32'), cardinality(source, entry))
  end
  put(bitmap, chunk, entry or '', cardinality(source, entry))
end

-- Adds or removes the low parts in a list.
local function set_many(bitmap, chunk, list, on, scratch)
  local entry = get(bitmap, chunk)
  expand(scratch, bitmap, entry).bits:set_bits_at(module.array('u16', list), on)
  compress(bitmap, chunk, scratch, entry and form(entry) == RUNS)
end

local function set_in_list(bitmap, key, entry, low, on)
  local index, found = module.array('u16', entry):search(low)
  if found == on then return found end
  local before = 2 * (index - 1)
  entry = entry:sub(1, before) .. (on and struct.pack('<I2', low) or '') .. entry:sub(before + (on and 1 or 3))
  if entry == '' then bitmap:map(CONTAINERS):delete(key) else bitmap:map(CONTAINERS):set(key, entry) end
  bitmap.count = bitmap.count + (on and 1 or -1)
  return found
end

-- Adds or removes one integer, and returns whether it was there.
local function set(bitmap, chunk, low, on)
  local key = module.key(chunk)
  local entry = bitmap:map(CONTAINERS):get(key) or ''
  if form(entry) == LIST and #entry < 2 * MAX_LIST then return set_in_list(bitmap, key, entry, low, on) end
  local bits = form(entry) == BITSET and bitset_of(bitmap, entry)
  if (bits and bits:bit(low) or not bits and contains(bitmap, chunk, low)) == on then return on end
  if bits and (on or bits:count_bits() > MAX_LIST + 1) then
    bits:set_bit(low, on)
    bitmap.count = bitmap.count + (on and 1 or -1)
  else -- the form may change
    set_many(bitmap, chunk, {low}, on, new_scratch())
  end
  return not on
end

-- Returns the chunk and the low part of the smallest or the largest integer, or nil.
local function extreme(bitmap, largest)
  local key, entry = bitmap:map(CONTAINERS):at(largest and -1 or 1)
  if not key then return nil end
  local list = lows(bitmap, entry)
  return module.unkey(key), list[largest and #list or 1]
end

redis.export{
  CHUNK_SIZE = CHUNK_SIZE, BITSET_BYTES = BITSET_BYTES, MAX_LIST = MAX_LIST, LIST = LIST, RUNS = RUNS, BITSET = BITSET,
  RUNS_MARK = RUNS_MARK, FULL = FULL,
  form = form, bitset_of = bitset_of, cardinality = cardinality, get = get, contains = contains, containers = containers, lows = lows,
  extreme = extreme, new_scratch = new_scratch, clear = clear, fill = fill, expand = expand,
  put = put, compress = compress, copy = copy, set = set, set_many = set_many,
}
