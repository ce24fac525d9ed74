-- The union of two sorted lists of ids.

local a, b = {1}, {2}
for i = 2, 20000 do a[i], b[i] = a[i - 1] + random(9), b[i - 1] + random(9) end

return function()
  local union, i, j = {}, 1, 1
  while i <= #a and j <= #b do
    local x, y = a[i], b[j]
    union[#union + 1] = x < y and x or y
    if x <= y then i = i + 1 end
    if y <= x then j = j + 1 end
  end
  for k = i, #a do union[#union + 1] = a[k] end
  for k = j, #b do union[#union + 1] = b[k] end
  local sum = 0
  for rank, id in ipairs(union) do sum = sum + rank % 7 * id end
  return sum
end
