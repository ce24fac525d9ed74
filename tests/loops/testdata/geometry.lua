-- Finds the points inside a polygon, and adds up their great-circle distances from its centre.

local polygon, points = {}, {}
for i = 1, 40 do
  local angle, radius = i * math.pi / 20, 5 + random(50) / 10
  polygon[i] = {x = radius * math.cos(angle), y = radius * math.sin(angle)}
end
for i = 1, 1000 do points[i] = {x = random(2000) / 100 - 10.005, y = random(2000) / 100 - 10.005} end

local function contains(p)
  local inside, a = false, polygon[#polygon]
  for _, b in ipairs(polygon) do
    if (a.y > p.y) ~= (b.y > p.y) and p.x < (b.x - a.x) * (p.y - a.y) / (b.y - a.y) + a.x then inside = not inside end
    a = b
  end
  return inside
end

local function haversine(a, b)
  local u, v = math.sin(math.rad(b.y - a.y) / 2), math.sin(math.rad(b.x - a.x) / 2)
  return 2 * 6371 * math.asin(math.sqrt(u ^ 2 + math.cos(math.rad(a.y)) * math.cos(math.rad(b.y)) * v ^ 2))
end

return function()
  local centre, sum = {x = 0, y = 0}, 0
  for _, p in ipairs(points) do
    if contains(p) then sum = sum + haversine(centre, p) end
  end
  return math.floor(sum)
end
