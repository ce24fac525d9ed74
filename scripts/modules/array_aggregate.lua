#!lua name=array_aggregate
-- AROP, which reduces a range of an array to one value.

local module = redis.register_module{name = 'array', version = 80800, category = 'array'}
local check, int64 = module.check, redis.int64
local array = redis.require('array')
local each_list, abs = array.each_list, redis.lua.math.abs

-- Converts a large number by its text, and drops the fraction. Returns nil if it does not fit 64 bits.
local function to_integer(x, text) return int64.parse(text:match('^%+?(%-?%d+)%.?%d*$') or string.format('%.0f', x)) end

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
  local sum_so_far, lost_so_far = nil, 0
  each_list(elements, low, high, false, true, function(numbers)
    local total, lost, first = sum_so_far, lost_so_far, 1
    while not total and first <= #numbers do
      if numbers[first] == numbers[first] then total = numbers[first] end
      first = first + 1
    end
    for k = first, #numbers do
      local x = numbers[k]
      if x == x then
        local rounded = total + x
        total, lost = rounded, lost + (abs(total) >= abs(x) and total - rounded + x or x - rounded + total)
      end
    end
    sum_so_far, lost_so_far = total, lost
  end)
  local total, lost = sum_so_far, lost_so_far
  return total and number_text(lost ~= 0 and lost - lost == 0 and total + lost or total, 2 ^ -52)
end

-- Returns the first of the smallest or the largest numbers, or nil. Which one matters for 0 and -0.
local function extreme(elements, low, high, sign)
  local result
  each_list(elements, low, high, false, true, function(numbers)
    local best = sign > 0 and numbers:max() or sign < 0 and numbers:min()
    if not best or result and sign * best <= sign * result then return end
    for k = 1, best == 0 and #numbers or 0 do
      if numbers[k] == 0 then
        best = numbers[k]
        break
      end
    end
    result = best
  end)
  return result
end

-- Combines the values that are numbers with a bitwise operation. Returns nil if there are none.
local function fold_bits(elements, low, high, name)
  local result, wide, narrow = nil, int64[name], bit[name]
  each_list(elements, low, high, false, true, function(numbers, rank)
    local small, seen = name == 'band' and -1 or 0, false -- for those that fit 32 bits with a sign, which then extends
    for k = 1, #numbers do
      local x = numbers[k]
      if x % 1 == 0 and abs(x) < 2 ^ 31 then
        small, seen = narrow(small, x), true
      elseif x == x then
        x = abs(x) < 2 ^ 53 and int64.new((math.modf(x))) or to_integer(x, select(2, elements:at(rank + k - 1)))
        if x then result = result and wide(result, x) or x end
      end
    end
    if seen then result = wide(result or (name == 'band' and -1 or 0), small) end
  end)
  return result
end

local function count_equal(elements, low, high, wanted)
  local n = 0
  each_list(elements, low, high, false, false, function(values)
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
      local x = extreme(elements, low, high, operation == 'MIN' and -1 or 1)
      return x and number_text(x, 0)
    end
    return fold_bits(elements, low, high, 'b' .. operation:lower())
  end,
}
