-- Updates a count-min sketch as the bundled module does, but with an arithmetic hash, which every Lua has.

local MAX_COUNT = 2 ^ 32 - 1
local items = {}
for i = 1, 4000 do items[i] = random(3000) end

local function hash(item, row) return item * (2654435761 + row * 40503) % 2147483647 end

local function count(sketch, item, increment)
  local counters, width, lowest = sketch.counters, sketch.width, MAX_COUNT
  for row = 0, sketch.depth - 1 do
    local at = (row * width + hash(item, row) % width) * 4
    local n = counters:u32(at) + increment
    if n > MAX_COUNT then n = MAX_COUNT end
    if increment > 0 then counters:set_u32(at, n) end
    if n < lowest then lowest = n end
  end
  return lowest
end

return function()
  local sketch, sum = {counters = buffer(500 * 5 * 4), width = 500, depth = 5}, 0
  for i = 1, #items do sum = sum + count(sketch, items[i], 1) end
  return sum
end
