-- Merges two t-digests, with the loops of the bundled module.

local RESOLUTION = 2 ^ -50

-- The point between a <= b at part / whole of the way.
local function between(a, b, part, whole)
  local x = a + (b - a) * part / whole
  if x <= b then return x end
  return math.max(a, math.min(b, a * (1 - part / whole) + b * (part / whole))) -- it has overflowed
end

-- A summary is a digest in Lua tables: {means, weights, total}. union merges two, and keeps the means in order.
local function union(a, b)
  local means, weights, left, right, i, j = {}, {}, a.means, b.means, 1, 1
  for n = 1, #left + #right do
    if not right[j] or left[i] and left[i] <= right[j] then
      means[n], weights[n], i = left[i], a.weights[i], i + 1
    else
      means[n], weights[n], j = right[j], b.weights[j], j + 1
    end
  end
  return {means = means, weights = weights, total = a.total + b.total}
end

-- Joins neighbours up to a weight proportional to q(1 - q), so that the tails stay precise. With a huge total, q rounds
-- to 1 before the last centroid, so 1 - q has a lower bound.
local function join(s, compression)
  local means, weights, total, n, before = {s.means[1]}, {s.weights[1]}, s.total, 1, 0
  local scale = compression / (2 * math.pi * total * math.log(total))
  local old_means, old_weights, count = s.means, s.weights, #s.means
  for i = 2, count do
    local mean, weight = old_means[i], old_weights[i]
    local joined = weights[n] + weight
    local from, to, size = before / total, (before + joined) / total, joined * scale
    if i < count and size <= from * (from < 1 - RESOLUTION and 1 - from or RESOLUTION)
      and size <= to * (to < 1 - RESOLUTION and 1 - to or RESOLUTION) then
      means[n], weights[n] = between(means[n], mean, weight, joined), joined
    else
      before, n = before + weights[n], n + 1
      means[n], weights[n] = mean, weight
    end
  end
  return {means = means, weights = weights, total = total}
end

local function summary(n)
  local s = {means = {}, weights = {}, total = n}
  for i = 1, n do s.means[i], s.weights[i] = (s.means[i - 1] or 0) + random(100), 1 end
  return s
end
local a, b = summary(300), summary(300)

return function()
  local sum = 0
  for compression = 91, 110 do
    for _, mean in ipairs(join(union(a, b), compression).means) do sum = sum + mean end
  end
  return math.floor(sum)
end
