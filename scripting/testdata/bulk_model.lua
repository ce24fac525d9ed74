-- One random bulk operation on the buffer b, compared with a loop over Lua lists. n is the seed.
math.randomseed(n)
local random = math.random
local TYPES = {
  {'u8', 1, 0, 255, 'B'}, {'u16', 2, 0, 65535, 'H'}, {'u32', 4, 0, 2 ^ 32 - 1, 'I4'}, {'i32', 4, -2 ^ 31, 2 ^ 31 - 1, 'i4'},
  {'i64', 8, -2 ^ 63, 2 ^ 63, 'i8'}, {'f32', 4, -1 / 0, 1 / 0, 'f'}, {'f64', 8, -1 / 0, 1 / 0, 'd'},
}
local count = random(0, random(3) == 1 and 2600 or 40)

-- Returns an array in the buffer, a list of its elements, and a function that checks the whole buffer against the list.
local function make(buffer, t, dense)
  local offset, stride = random(0, 9), t[2] + (dense and 0 or random(0, 1) * random(0, 20))
  buffer:set(('\165'):rep(offset + count * stride))
  local array, list, gap = buffer:array(t[1], offset, nil, stride), {}, ('\165'):rep(stride - t[2])
  assert(#array == count)
  for i = 1, count do
    list[i] = random(t[3] < 0 and -100 or 0, 100)
    array[i] = list[i]
  end
  return array, list, function()
    local parts = {('\165'):rep(offset)}
    for i = 1, count do
      parts[i + 1] = struct.pack('<' .. t[5], list[i] == 0 and 0 or list[i]) .. gap
      assert(array[i] == list[i], 'an element differs')
    end
    assert(buffer:read() == table.concat(parts), 'the bytes differ')
  end
end

local op = random(13)
local t, u = TYPES[random(op == 9 and 5 or 7)], TYPES[random(7)]
if op == 9 then u = t end
local buffer = random(3) == 1 and module.buffer(0) or b
local a, as, check_a = make(buffer, t, op == 9)
local o, os, check_o = make(random(2) == 1 and module.buffer(0) or v:buffer(2), u, op == 9)
local first = random(count + 1)
local last = random(first - 1, count)

-- Runs f, which must set a to the results of element, or fail without a change if one does not fit.
local function expect(f, element)
  local want, fits = {}, true
  for i = 1, count do
    want[i] = element(i)
    fits = fits and want[i] >= t[3] and want[i] <= t[4]
  end
  assert(pcall(f) == fits, 'wrong verdict')
  for i = 1, fits and count or 0 do as[i] = want[i] end
end

if op == 1 then
  expect(function() a:slice(first, last):fill(9) end, function(i) return i >= first and i <= last and 9 or as[i] end)
elseif op == 2 then
  expect(function() a:copy(o) end, function(i) return os[i] end)
elseif op == 3 then
  local to = random(count - (last - first + 1) + 1)
  expect(function() a:slice(to, to + last - first):copy(a:slice(first, last)) end,
    function(i) return i >= to and i <= to + last - first and as[i - to + first] or as[i] end)
elseif op == 4 then
  local weight = random(-2, 3)
  expect(function() a:add(o, weight) end, function(i) return as[i] + os[i] * weight end)
elseif op == 5 then
  local weight = random(-3, 3)
  expect(function() a:add(o, weight, 'saturate') end, function(i) return math.max(t[3], math.min(t[4], as[i] + os[i] * weight)) end)
elseif op == 6 then
  local sum = 0
  expect(function() a:accumulate() end, function(i) sum = sum + as[i] return sum end)
elseif op == 7 then
  local rows = {}
  for i = 1, count do rows[i] = {as[i], os[i], i} end
  table.sort(rows, function(x, y) return x[1] < y[1] or x[1] == y[1] and x[3] < y[3] end)
  for i, row in ipairs(rows) do as[i], os[i] = row[1], row[2] end
  a:sort(o)
  for _, x in ipairs{-1 / 0, 1 / 0, random(-110, 110), random(-110, 110) + 0.5, redis.int64.new(as[last] or 0)} do
    local want = first
    while want <= last and as[want] < x do want = want + 1 end
    local i, found = a:search(x, first, last)
    assert(i == want and found == (i <= last and as[i] == x), 'search')
  end
elseif op == 8 then
  local sum, dot, distance, least, most = 0, 0, 0, nil, nil
  for i = first, last do
    sum, dot, distance = sum + as[i], dot + as[i] * os[i], distance + (as[i] - os[i]) ^ 2
    least, most = math.min(least or as[i], as[i]), math.max(most or as[i], as[i])
  end
  assert(a:sum(first, last) == sum and a:min(first, last) == least and a:max(first, last) == most, 'reduction')
  local part = o:slice(first, last)
  assert(a:dot(part, first, last) == dot and math.abs(a:squared_distance(part, first, last) - distance) <= distance * 1e-6, 'product')
elseif op == 9 then
  local name = ({'band', 'bor', 'bxor', 'bandnot'})[random(4)]
  local f = bit[name] or function(x, y) return bit.band(x, bit.bnot(y)) end
  expect(function() a[name](a, o) end, function(i) return f(as[i], os[i]) end)
elseif op == 10 then
  local s = a:pack('delta', first, last) .. a:pack('xor', first, last)
  local one, offset = module.unpack('f64', s)
  local two, size = module.unpack(t[1], s, offset)
  local want = table.concat(as, ' ', first, last)
  assert(size == #s)
  for _, x in ipairs{one, two, module.array(t[1], a:bytes(first, last)), module.array('i32', a:list(first, last))} do
    assert(table.concat(x:list(), ' ') == want, 'conversion')
  end
else
  local s = buffer:read()
  local size = #s * 8
  local from = random(0, size)
  if op == 11 then
    local length = random(0, #s)
    local x, y = random(0, #s - length), random(0, #s - length)
    buffer:move(x, y, length)
    assert(buffer:read() == s:sub(1, x) .. s:sub(y + 1, y + length) .. s:sub(x + length + 1), 'move')
  elseif op == 12 then
    local length, set, found = random(0, size - from), 0, {}
    for i = size - 1, from, -1 do
      found[buffer:bit(i)] = i
      if i < from + length and buffer:bit(i) then set = set + 1 end
    end
    assert(buffer:count_bits(from, length) == set and buffer:next_bit(from) == found[true] and buffer:next_bit(from, false) == found[false])
  else
    local width = random(0, math.min(64, size - from))
    local old, x = buffer:bits(from, width), redis.int64.from_halves(random(2 ^ 30) * 3, random(2 ^ 30) * 3):rshift(64 - width)
    buffer:set_bits(from, width, x)
    for i = 0, width - 1 do assert(buffer:bit(from + i) == (x:rshift(i):band(1) == 1), 'set_bits') end
    assert(buffer:bits(from, width) == x, 'bits')
    buffer:set_bits(from, width, old)
    assert(buffer:read() == s, 'a neighbour has changed')
  end
  buffer:set(s)
end
check_a()
check_o()
module.check(n % 4 ~= 0, 'UNDO this call')
return 1
