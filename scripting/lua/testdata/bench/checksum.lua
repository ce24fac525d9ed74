-- A hash of a string, as a script computes it to pick a bucket.
local text, h = string.rep('user:12345:session', 100), 5381
for i = 1, #text do
  h = bit.band(bit.bxor(bit.lshift(h, 5) + h, string.byte(text, i)), 0x7fffffff)
  h = bit.bxor(h, bit.rshift(h, 13))
end
return h
