-- CRC-32 and Adler-32 of a string.

local band, bxor, rshift, byte = bit.band, bit.bxor, bit.rshift, string.byte
local chars, remainders = {}, {}
for i = 1, 1000 do chars[i] = string.char(random(256) - 1) end
local text = table.concat(chars):rep(20)
for i = 0, 255 do
  local c = i
  for _ = 1, 8 do c = band(c, 1) == 1 and bxor(rshift(c, 1), 0xEDB88320) or rshift(c, 1) end
  remainders[i + 1] = c
end

local function crc32(s)
  local crc = -1
  for i = 1, #s do crc = bxor(rshift(crc, 8), remainders[band(bxor(crc, byte(s, i)), 255) + 1]) end
  return bit.bnot(crc) % 2 ^ 32
end

local function adler32(s)
  local a, b = 1, 0
  for i = 1, #s do
    a = (a + byte(s, i)) % 65521
    b = (b + a) % 65521
  end
  return b * 65536 + a
end

return function() return crc32(text) + adler32(text) end
