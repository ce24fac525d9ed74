-- Decodes Rice codes with a bit reader.

local band, rshift = bit.band, bit.rshift
local SIZE = 3000
local data = array('u8', SIZE + 2)
for i = 1, SIZE do data[i] = random(256) - 1 end

local function next_bit(reader)
  local at = reader.position
  reader.position = at + 1
  return band(rshift(reader.data[rshift(at, 3) + 1], band(at, 7)), 1)
end

return function()
  local reader, sum = {data = data, position = 0}, 0
  while reader.position < SIZE * 8 do
    local n = 0
    while next_bit(reader) == 1 do n = n + 1 end
    for _ = 1, 4 do n = n * 2 + next_bit(reader) end
    sum = sum + n
  end
  return sum
end
