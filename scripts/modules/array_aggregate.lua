#!lua name=array_aggregate
-- AROP, which reduces a range of an array to one value.

local module = redis.register_module{name = 'array', version = 80800, category = 'array'}
local check, int64 = module.check, redis.int64
local array = redis.require('array')
local each_batch, to_number = array.each_batch, module.number

-- Drops the fraction. Returns nil for a number that does not fit 64 bits.
local function to_integer(text)
  local x = to_number(text)
  if not x then return nil end
  if math.abs(x) < 2 ^ 53 then return int64.new((math.modf(x))) end
  return int64.parse(text:match('^%+?(%-?%d+)%.?%d*$') or string.format('%.0f', x))
end

-- Returns the fewest digits that are within a relative tolerance of a number.
local function number_text(x, tolerance)
  if x ~= x then return 'nan' end
  if x % 1 ~= 0 or math.abs(x) >= 1e17 then
    for digits = 15, 16 do
      local text = string.format('%.' .. digits .. 'g', x)
      if math.abs(tonumber(text) - x) <= math.abs(x) * tolerance then return text end
    end
  end
  return string.format('%.17g', x)
end

-- Redis adds with more precision than a double has. Neumaier's compensated summation comes close to that.
local function sum(elements, low, high)
  local total, lost = nil, 0
  each_batch(elements, low, high, false, function(_, values)
    for k = 1, #values do
      local x = to_number(values[k])
      if x and total then
        local rounded = total + x
        total, lost = rounded, lost + (math.abs(total) >= math.abs(x) and total - rounded + x or x - rounded + total)
      elseif x then
        total = x
      end
    end
  end)
  return total and number_text(lost ~= 0 and lost - lost == 0 and total + lost or total, 2 ^ -52)
end

-- Combines the values that `convert` accepts. Returns nil if there are none.
local function fold(elements, low, high, convert, combine)
  local result
  each_batch(elements, low, high, false, function(_, values)
    for k = 1, #values do
      local x = convert(values[k])
      if x then result = result and combine(result, x) or x end
    end
  end)
  return result
end

local function count_equal(elements, low, high, wanted)
  local n = 0
  each_batch(elements, low, high, false, function(_, values)
    for k = 1, #values do
      if values[k] == wanted then n = n + 1 end
    end
  end)
  return n
end

module.command{
  syntax = 'AROP key start end operation:SUM|MIN|MAX|AND|OR|XOR|MATCH|USED [value]',
  summary = 'Reduces a range of an array to one number. MATCH counts the elements that equal a value, and USED counts all.',
  flags = {'no-writes'},
  errors = {operation = 'ERR unknown operation'},
  callback = function(key, from, to, operation, wanted)
    local low, high = array.parse_range(from, to)
    check(wanted or operation ~= 'MATCH', 'ERR MATCH requires a value argument')
    check(not wanted or operation == 'MATCH', "ERR wrong number of arguments for 'arop' command")
    local a = array.Array.open(key)
    if not a then return (wanted or operation == 'USED') and 0 or nil end
    local elements = a:map(1)
    if operation == 'USED' then return elements:count(array.slot(low), array.slot(high)) end
    if operation == 'MATCH' then return count_equal(elements, low, high, wanted) end
    if operation == 'SUM' then return sum(elements, low, high) end
    if operation == 'MIN' or operation == 'MAX' then
      local x = fold(elements, low, high, to_number, operation == 'MIN' and math.min or math.max)
      return x and number_text(x, 0)
    end
    return fold(elements, low, high, to_integer, int64['b' .. operation:lower()])
  end,
}
