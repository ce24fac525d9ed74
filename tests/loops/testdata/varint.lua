-- Decodes zigzag varints from a buffer.

local COUNT = 10000
local data, size = buffer(COUNT * 4), 0
for _ = 1, COUNT do
  local n = random(2 ^ random(24))
  repeat
    data:set_u8(size, n >= 128 and n % 128 + 128 or n)
    size, n = size + 1, math.floor(n / 128)
  until n == 0
end

local function varint(at)
  local n, shift = 0, 0
  repeat
    local byte = data:u8(at)
    n = bit.bor(n, bit.lshift(bit.band(byte, 127), shift))
    at, shift = at + 1, shift + 7
  until byte < 128
  return n, at
end

return function()
  local at, sum = 0, 0
  while at < size do
    local n
    n, at = varint(at)
    sum = sum + bit.bxor(bit.rshift(n, 1), -bit.band(n, 1))
  end
  return sum
end
