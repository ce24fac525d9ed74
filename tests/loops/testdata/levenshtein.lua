-- Edit distance between a query and 60 strings.

local words = {}
for i = 1, 60 do
  local letters = {}
  for j = 1, 15 + random(20) do letters[j] = string.char(96 + random(8)) end
  words[i] = table.concat(letters)
end

local function distance(a, b)
  local previous, current = {}, {}
  for j = 0, #b do previous[j] = j end
  for i = 1, #a do
    local c = a:byte(i)
    current[0] = i
    for j = 1, #b do
      local cost = c == b:byte(j) and 0 or 1
      current[j] = math.min(previous[j] + 1, current[j - 1] + 1, previous[j - 1] + cost)
    end
    previous, current = current, previous
  end
  return previous[#b]
end

return function()
  local sum = 0
  for _, word in ipairs(words) do sum = sum + distance(words[1], word) end
  return sum
end
