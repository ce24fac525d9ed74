#!lua name=array
-- Sparse arrays, with the commands and the format of Redis 8.8. This library has the type and the arithmetic of indexes.
--
-- An index has 64 unsigned bits. Below SMALL it is a number, which allocates nothing. From there on it is an int64, which is negative in
-- the upper half. Map 1 has the elements by index, and is never empty. The fields are the halves of the cursor, where ARINSERT writes.

local module = redis.register_module{name = 'array', version = 80800, category = 'array'}
local check, encode, decode, int64 = module.check, module.key, module.unkey, redis.int64
local find, tonumber = redis.lua.string.find, redis.lua.tonumber

local SMALL, HALF = 2 ^ 50, 2 ^ 32
local END = int64.new(-1) -- 2^64 - 1: a length or a cursor, but never the index of an element
local BATCH, NUMBERS = 256, 2048 -- elements that a scan holds at once: as strings, and as numbers
local BAD_INDEX = 'ERR invalid array index'

local function narrow(i) return i >= 0 and i < SMALL and tonumber(i) or i end

local function less(a, b)
  if (a < 0) == (b < 0) then return a < b end
  return b < 0
end

-- Adds a small number, modulo 2^64.
local function plus(i, n)
  if i >= 0 and i < SMALL and i + n < SMALL and i + n >= 0 then return i + n end
  return narrow(int64.wrapping_add(i, n))
end

local function minus(a, b)
  if b >= 0 and a >= b and a < SMALL then return a - b end
  return narrow(int64.wrapping_sub(a, b))
end

local function modulo(i, m)
  if i >= 0 and i < m or less(i, m) then return i end
  if m < 0 then return minus(i, m) end
  if i >= 0 then return narrow(i % m) end
  local rest = (i:rshift(1) % m):lshift(1):bor(i:band(1))
  return less(rest, m) and narrow(rest) or narrow(rest:wrapping_sub(m))
end

-- module.key sorts numbers before int64 values, and those by their sign.
local function slot(i)
  if i >= 0 and i < SMALL then return encode(i) end
  return encode(i:bxor(int64.min))
end

local function index_of(key)
  local i = decode(key)
  return type(i) == 'number' and i or i:bxor(int64.min)
end

-- Takes all that Redis takes, because a primary sends its clients' words as they are. There, a minus sign wraps around unless the word
-- is a plain 64-bit integer.
local function parse_unsigned(text)
  local sign, digits = text:match('^%s*([+-]?)(%d+)$')
  digits = check(digits, BAD_INDEX):match('[1-9].*') or '0'
  check(#digits < 20 or #digits == 20 and digits <= '18446744073709551615', BAD_INDEX)
  local i = int64.new(tonumber(digits:sub(1, -11)) or 0):wrapping_mul(1e10):wrapping_add(tonumber(digits:sub(-10)))
  if sign == '-' then
    i = int64.wrapping_sub(0, i)
    check(tostring(i) ~= text, BAD_INDEX)
  end
  return narrow(i)
end

local function parse_index(text)
  local i = #text < 16 and not find(text, '%D') and tonumber(text)
  if i then return i end
  i = parse_unsigned(text)
  check(i ~= END, BAD_INDEX)
  return i
end

-- Returns the lower and the upper end of a range, and whether it runs downwards.
local function ordered(from, to)
  if less(to, from) then return to, from, true end
  return from, to, false
end

local function parse_range(from, to) return ordered(parse_index(from), parse_index(to)) end

local function index_reply(i) return i >= 0 and i or {big_number = i:unsigned()} end

local function from_halves(high, low) return high < SMALL / HALF and high * HALF + low or int64.from_halves(high, low) end

local function halves(i)
  if i < 0 or i >= SMALL then return i:halves() end
  local low = i % HALF
  return (i - low) / HALF, low
end

local function cursor(a)
  local high = a.cursor_high
  return high == 0 and a.cursor_low or from_halves(high, a.cursor_low)
end

local function seek(a, i)
  local high, low = 0, i
  if i < 0 or i >= HALF then high, low = halves(i) end
  if high ~= a.cursor_high then a.cursor_high = high end
  a.cursor_low = low
end

local function highest(elements) return index_of((elements:at(-1))) end

-- Calls visit(values, rank of the first) for the elements of a range, a batch at a time, until it returns true. With `numbers`, a batch
-- comes from map:numbers.
local function each_list(elements, low, high, reverse, numbers, visit)
  local from, to, size = slot(low), slot(high), numbers and NUMBERS or 8
  local rank, found = elements:rank(reverse and to or from)
  if reverse and not found then rank = rank - 1 end
  while true do
    local values = (numbers and elements.numbers or elements.values)(elements, from, to, size, reverse)
    if visit(values, rank) or #values < size then return end
    rank = rank + (reverse and -size or size)
    local following = rank > 0 and elements:at(rank)
    if not following then return end
    if reverse then to = following else from = following end
    if not numbers then size = #values[size] > 4096 and 8 or math.min(4 * size, BATCH) end
  end
end

-- Returns the encoded index of a word.
local function parse_slot(text)
  local i = #text < 16 and not find(text, '%D') and tonumber(text)
  return i and encode(i) or slot(parse_index(text))
end

local function save(a, write)
  local elements, at = a:map(1), cursor(a)
  write('ii', elements:count(), at == 0 and 0 or 1)
  if at ~= 0 then write('q', halves(plus(at, -1))) end
  local slots, values = elements:range(nil, nil, 8)
  while slots[1] do
    for k = 1, #slots do
      local high, low = halves(index_of(slots[k]))
      write('qs', high, low, values[k])
    end
    slots, values = elements:range(slots[#slots] .. '\0', nil, #values[#slots] > 4096 and 8 or math.min(4 * #slots, BATCH))
  end
end

local function load_array(a, read)
  local elements, count, has_cursor = a:map(1), read('ii')
  check(count > 0, 'the array is empty')
  if has_cursor == 1 then seek(a, plus(from_halves(read('q')), 1)) end
  for _ = 1, count do
    local high, low, value = read('qs')
    local i = from_halves(high, low)
    check(i ~= END and elements:set(slot(i), value), 'an index is out of range or occurs twice')
  end
end

-- A user's type may have had this name first. The high version keeps each from opening the other's values.
local Array = module.type{name = 'array', version = 880, fields = {'cursor_high', 'cursor_low'}, rdb = {save = save, load = load_array}}

redis.export{
  Array = Array, END = END, SMALL = SMALL, narrow = narrow, less = less, plus = plus, minus = minus, modulo = modulo, slot = slot,
  parse_unsigned = parse_unsigned, parse_index = parse_index, parse_slot = parse_slot, ordered = ordered, parse_range = parse_range,
  index_of = index_of, index_reply = index_reply, cursor = cursor, seek = seek, highest = highest, each_list = each_list,
}
