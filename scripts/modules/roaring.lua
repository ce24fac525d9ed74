#!lua name=roaring
-- Compressed bitmaps, with the commands of the module redis-roaring: R.* for integers of 32 bits, and R64.* for 64.
--
-- This library has the commands. The others of the module have one job each:
--
--   roaring_store     the layout of a value, and changes of one container; read it first
--   roaring_algebra   operations on whole bitmaps
--   roaring_text      arguments and replies
--   roaring_rdb       DUMP and RESTORE

local module = redis.register_module{name = 'REDIS-ROARING', version = 10703, category = 'roaring'}
local store, algebra = redis.require('roaring_store'), redis.require('roaring_algebra')
local text, rdb = redis.require('roaring_text'), redis.require('roaring_rdb')
local CHUNK_SIZE, check, join = store.CHUNK_SIZE, module.check, text.join

local MAX_REPLY, MAX_RANGE = 100000000, 2 ^ 32 -- integers
local REPLY_BYTES = 32 -- of memory for each integer in a reply
local SHORT_REPLY = 32 -- integers, up to which a Lua list is faster than module.rows
local PER_COMMAND = 1000 -- integers in a command for a replica; unpack takes a few thousand at most
local NO_KEY, NOT_A_BIT = 'Roaring: key does not exist', ': must be either 0 or 1'

-- A user's type may have had one of these names first. The high version keeps each from opening the other's values.
local LAYOUT = 173

local Bitmap32 = module.type{
  name = 'reroaring', version = LAYOUT, fields = {'count', 'buffers'}, rdb = {version = rdb.VERSION, save = rdb.save32, load = rdb.load32},
}
local Bitmap64 = module.type{
  name = 'roaring64', version = LAYOUT, fields = {'count', 'buffers'}, rdb = {version = rdb.VERSION, save = rdb.save64, load = rdb.load64},
}

local function check_size(count, limit)
  if count > limit then check(false, string.format('Roaring: range too large: maximum %d elements', limit)) end
end

local function check_bit(bit, name)
  if bit ~= 0 and bit ~= 1 then check(false, 'ERR invalid ' .. name .. NOT_A_BIT) end
  return bit == 1
end

-- Returns how far one integer is above another. It is exact up to 2^53.
local function distance(from_chunk, from_low, to_chunk, to_low) return (to_chunk - from_chunk) * CHUNK_SIZE + to_low - from_low end

-- Adds or removes a list of integers, and returns how many have changed. split(integer, name) returns a chunk and a low part.
local function set_all(bitmap, integers, on, split, name)
  local chunks, lows_of, before = {}, {}, bitmap.count
  for i = 1, #integers do
    local chunk, low = split(integers[i], name)
    local lows = lows_of[chunk]
    if lows then lows[#lows + 1] = low else chunks[#chunks + 1], lows_of[chunk] = chunk, {low} end
  end
  local scratch
  for i = 1, #chunks do scratch = store.set_many(bitmap, chunks[i], lows_of[chunks[i]], on, scratch) end
  return math.abs(bitmap.count - before)
end

-- Returns up to `count` integers, after skipping some.
local function integers_of(bitmap, skip, count)
  count = math.max(0, math.min(count, bitmap.count - skip))
  check_size(count, MAX_REPLY)
  module.charge(count * REPLY_BYTES)
  local packed = count > SHORT_REPLY and store.extreme(bitmap, true) < CHUNK_SIZE
  local reply, n = packed and module.array('u32', count) or {}, 0
  algebra.each(bitmap, skip, count, function(chunk, lows, first, last)
    local out, shift, base = reply, n + 1 - first, chunk * CHUNK_SIZE
    if chunk < CHUNK_SIZE then
      for i = first, last do out[shift + i] = base + lows[i] end
    else
      for i = first, last do out[shift + i] = join(chunk, lows[i]) end
    end
    n = shift + last
  end)
  return packed and module.rows(reply) or reply
end

-- Sets a bit for each digit 1 in the chunk of a string that begins after `offset` bytes. A branch on the digit would be mispredicted.
local function set_ones(words, digits, offset)
  local byte, bor, bxor, lshift, rshift, one = string.byte, bit.bor, bit.bxor, bit.lshift, bit.rshift, string.byte('1')
  for low = 0, math.min(#digits - offset, CHUNK_SIZE) - 1 do
    local i, is_one = rshift(low, 5) + 1, rshift(bxor(byte(digits, offset + low + 1), one) - 1, 31)
    words[i] = bor(words[i], lshift(is_one, low))
  end
end

-- Returns an empty bitmap in place of the key's own. As with SET, its TTL is gone.
local function replace(Type, key)
  local old = Type.open(key)
  if old then old:delete() end
  return Type.create(key)
end

-- Returns the bitmaps of some keys, with false for a missing one, and whether the destination is among them.
local function open_sources(Type, keys, destination)
  local sources, in_place = {}, false
  for i, key in ipairs(keys) do
    sources[i] = Type.open(key) or false
    in_place = in_place or sources[i] and key == destination
  end
  return sources, in_place
end

local function complement(Type, destination, key, last_chunk, last_low)
  local source = Type.open(key)
  if source and source.count > 0 then
    local chunk, low = store.extreme(source, true)
    if not last_chunk or distance(last_chunk, last_low, chunk, low) > 0 then last_chunk, last_low = chunk, low end
  end
  local target = key == destination and source or replace(Type, destination)
  if last_chunk then
    check_size(distance(0, 0, last_chunk, last_low) + 1, MAX_RANGE)
    algebra.complement(target, source, last_chunk, last_low)
  end
  return target.count
end

-- The functions below declare each command for one width. `command` takes the syntax without the prefix, and with N as the type of an
-- integer. `split` converts such an argument.

local function declare_bits(command, Type, split, prefix)
  command('SETBIT key offset:N value:integer', 'Adds or removes an integer, and returns whether it was there.', {'fast', 'verbatim'},
    function(key, offset, bit)
      local chunk, low = split(offset, 'offset')
      return store.set(Type.open(key) or Type.create(key), chunk, low, check_bit(bit, 'value')) and 1 or 0
    end, {value = 'ERR invalid value' .. NOT_A_BIT})

  command('GETBIT key offset:N', 'Returns whether a bitmap has an integer.', {'no-writes', 'fast'}, function(key, offset)
    local bitmap = Type.open(key)
    return bitmap and store.contains(bitmap, split(offset, 'offset')) and 1 or 0
  end)

  command('GETBITS key offset:N...', 'Returns for each integer whether a bitmap has it.', {'no-writes'}, function(key, offsets)
    local bitmap, reply = Type.open(key), {}
    for i = 1, bitmap and #offsets or 0 do reply[i] = store.contains(bitmap, split(offsets[i], 'offset')) and 1 or 0 end
    return reply
  end)

  command('CLEARBITS key offset:N... [COUNT]', 'Removes integers. With COUNT it returns how many were there.', {'verbatim', 'allow-oom'},
    function(key, offsets, counts)
      local bitmap = Type.open(key)
      if not bitmap then return nil end
      local removed = set_all(bitmap, offsets, false, split, 'offset')
      if not counts then return module.OK end
      -- redis-roaring refuses COUNT in any other case than upper, so a replica gets the call without it.
      for i = 1, #offsets, PER_COMMAND do
        module.replicate(prefix .. 'CLEARBITS', key, unpack(offsets, i, math.min(i + PER_COMMAND - 1, #offsets)))
      end
      return removed
    end)

  command('CLEAR key', 'Removes all integers, and returns their number.', {'verbatim', 'allow-oom'}, function(key)
    local bitmap = Type.open(key)
    local count = bitmap and bitmap.count
    if bitmap then Type.create(key) end
    return count
  end)
end

local function declare_lists(command, Type, split)
  command('SETINTARRAY key:writekey value:N...', 'Replaces a bitmap by some integers.', {}, function(key, values)
    set_all(replace(Type, key), values, true, split, 'value')
    return module.OK
  end)

  command('APPENDINTARRAY key value:N...', 'Adds integers.', {'verbatim'}, function(key, values)
    set_all(Type.open(key) or Type.create(key), values, true, split, 'value')
    return module.OK
  end)

  command('DELETEINTARRAY key value:N...', 'Removes integers.', {'verbatim', 'allow-oom'}, function(key, values)
    set_all(Type.open(key) or Type.create(key), values, false, split, 'value')
    return module.OK
  end)

  command('GETINTARRAY key', 'Returns all integers in ascending order.', {'no-writes'}, function(key)
    local bitmap = Type.open(key)
    return bitmap and integers_of(bitmap, 0, bitmap.count) or {}
  end)

  command('RANGEINTARRAY key start:N end:N', 'Returns the integers from one rank to another. The smallest has rank 0.', {'no-writes'},
    function(key, first, last)
      local bitmap, first_chunk, first_low = Type.open(key), split(first, 'start')
      local count = distance(first_chunk, first_low, split(last, 'end')) + 1
      if count ~= MAX_RANGE then check_size(count, MAX_REPLY) end -- redis-roaring takes all ranks of 32 bits too
      return bitmap and integers_of(bitmap, distance(0, 0, first_chunk, first_low), count) or {}
    end)
end

local function declare_strings(command, Type)
  command('SETBITARRAY key:writekey bits', 'Replaces a bitmap by the positions of the digit 1 in a string.', {}, function(key, digits)
    local bitmap, scratch = replace(Type, key), store.new_scratch()
    for chunk = 0, math.ceil(#digits / CHUNK_SIZE) - 1 do
      store.clear(scratch)
      set_ones(scratch.words, digits, chunk * CHUNK_SIZE)
      store.compress(bitmap, chunk, scratch, false)
    end
    return module.OK
  end)

  command('GETBITARRAY key', 'Returns a string with the digit 0 or 1 for each integer up to the largest.', {'no-writes'}, function(key)
    local bitmap = Type.open(key)
    if not bitmap then return {ok = ''} end
    local size = bitmap.count > 0 and distance(0, 0, store.extreme(bitmap, true)) + 1 or 1
    check_size(size, MAX_REPLY)
    module.charge(2 * size)
    local digits, one = module.array('u8', size):fill(string.byte('0')), string.byte('1')
    algebra.each(bitmap, 0, bitmap.count, function(chunk, lows, first, last)
      for i = first, last do digits[chunk * CHUNK_SIZE + lows[i] + 1] = one end
    end)
    return digits:bytes()
  end)
end

local function declare_ranges(command, Type, split, bits)
  command('SETRANGE key start:N end:N', 'Adds the integers from start to just before end.', {'verbatim'}, function(key, first, stop)
    local first_chunk, first_low = split(first, 'start')
    local end_chunk, end_low = split(stop, 'end')
    local count = distance(first_chunk, first_low, end_chunk, end_low)
    check(count >= 0, bits == 32 and 'ERR invalid end: must be >= start' or 'ERR invalid end: must >= start')
    check_size(count, MAX_RANGE)
    algebra.add_range(Type.open(key) or Type.create(key), first_chunk, first_low, end_chunk, end_low)
    return module.OK
  end)

  command('SETFULL key', 'Creates a bitmap of all integers. With 64 bits that is too large.', {}, function(key)
    check(not Type.open(key), 'Roaring: key already exist')
    check_size(2 ^ bits, MAX_RANGE)
    algebra.add_range(Type.create(key), 0, 0, 2 ^ bits / CHUNK_SIZE, 0)
    return module.OK
  end)

  command('OPTIMIZE key [option]', 'Stores long sequences of integers as runs.', {'verbatim', 'allow-oom'}, function(key)
    algebra.optimize(check(Type.open(key), NO_KEY))
    return module.OK
  end)
end

local function declare_summaries(command, Type, bits)
  local function extreme(key, largest)
    local bitmap = Type.open(key)
    return bitmap and bitmap.count > 0 and join(store.extreme(bitmap, largest)) or -1
  end

  command('MIN key', 'Returns the smallest integer, or -1.', {'no-writes', 'fast'}, function(key) return extreme(key, false) end)
  command('MAX key', 'Returns the largest integer, or -1.', {'no-writes', 'fast'}, function(key) return extreme(key, true) end)

  command('BITCOUNT key', 'Returns the number of integers.', {'no-writes', 'fast'}, function(key)
    local bitmap = Type.open(key)
    return bitmap and bitmap.count or 0
  end)

  command('BITPOS key bit:integer', 'Returns the smallest present or absent integer, or -1.', {'no-writes'}, function(key, bit)
    if check_bit(bit, 'bit') then return extreme(key, false) end
    local bitmap = Type.open(key)
    if not bitmap then return 0 end
    return bitmap.count == 2 ^ bits and -1 or join(algebra.first_absent(bitmap))
  end, {bit = 'ERR invalid bit' .. NOT_A_BIT})
end

local function declare_algebra(command, Type, split, prefix)
  local arity_error = "ERR wrong number of arguments for '" .. prefix .. "BITOP' command"
  local function open_both(a, b) return check(Type.open(a), NO_KEY), check(Type.open(b), NO_KEY) end

  -- NOT is a case of its own, because its last argument is no key.
  command('BITOP [NOT inverse:key source:readkey [last:N]] [operation destination:key operand:readkey...]',
    'Stores a combination of bitmaps, and returns its number of integers.', {}, function(inverse, source, last, name, destination, keys)
      check(inverse and not name or not inverse and name and #keys >= 2, arity_error)
      if last then return complement(Type, inverse, source, split(last, 'last')) end
      if inverse then return complement(Type, inverse, source) end
      local sources, in_place = open_sources(Type, keys, destination)
      local target = in_place and Type.open(destination) or Type.create(destination)
      algebra.combine(name:upper(), target, sources)
      return target.count
    end, {arity = arity_error, syntax = arity_error})

  command('DIFF destination:key minuend:readkey subtrahend:readkey', 'Stores the integers of one bitmap that another lacks.', {},
    function(destination, a, b)
      local old, sources = Type.open(destination), {open_both(a, b)}
      algebra.combine('DIFF', (destination == a or destination == b) and old or replace(Type, destination), sources)
      return module.OK
    end)

  command('CONTAINS key other:readkey [mode]', 'Returns whether a bitmap has any integer of another, or ALL, ALL_STRICT or EQ.',
    {'no-writes'}, function(key, other, mode)
      local a, b = open_both(key, other)
      if not mode then return algebra.common(a, b, 'any') > 0 and 1 or 0 end
      if mode ~= 'ALL' and mode ~= 'ALL_STRICT' and mode ~= 'EQ' then check(false, 'ERR invalid mode argument: ' .. mode:sub(1, 200)) end
      local possible = a.count >= b.count and (mode == 'ALL' or (mode == 'EQ') == (a.count == b.count))
      return possible and algebra.common(a, b, 'all') == b.count and 1 or 0
    end)

  command('JACCARD key other:readkey', 'Divides the size of the intersection by that of the union.', {'no-writes'}, function(key, other)
    local a, b = open_both(key, other)
    local common = algebra.common(a, b)
    return text.ratio(common, a.count + b.count - common)
  end)
end

local function declare(prefix, bits, Type, split)
  local function command(syntax, summary, flags, callback, errors)
    errors = errors or {}
    for name in syntax:gmatch('(%a+):N') do errors[name] = bits == 32 and text.invalid(name, bits) or nil end
    syntax = prefix .. syntax:gsub(':N', bits == 32 and ':integer' or '')
    module.command{syntax = syntax, summary = summary, flags = flags, errors = errors, callback = callback}
  end
  declare_bits(command, Type, split, prefix)
  declare_lists(command, Type, split)
  declare_strings(command, Type)
  declare_ranges(command, Type, split, bits)
  declare_summaries(command, Type, bits)
  declare_algebra(command, Type, split, prefix)
end

declare('R.', 32, Bitmap32, text.split32)
declare('R64.', 64, Bitmap64, text.split64)

module.command{
  syntax = 'R.STAT key [format]',
  summary = 'Describes the containers of a bitmap of either width, as text or JSON.',
  flags = {'no-writes'},
  callback = function(key, format)
    local narrow = Bitmap32.find(key)
    local bitmap = narrow or Bitmap64.open(key)
    return bitmap and {verbatim_string = {format = 'txt', string = text.statistics(bitmap, narrow and 32 or 64, format == 'JSON')}}
  end,
}
