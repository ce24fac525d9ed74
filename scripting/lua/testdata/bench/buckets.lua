-- The arithmetic of a rate limiter.
local tokens, seed = 0, 1
for now = 1, 3000 do
  seed = (seed * 1103 + 12345) % 1000003
  tokens = math.min(100, math.max(0, tokens + math.floor(now / 1000) - seed % 3)) + now % 2
end
return tokens
