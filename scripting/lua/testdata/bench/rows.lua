-- Short-lived tables: a record and a short list for each item.
local sum = 0
for i = 1, 1000 do
  local row, list = {id = i, name = 'x', score = i * 2}, {}
  list[#list + 1] = row.id
  list[#list + 1] = row.score
  table.insert(list, 1)
  for _, v in ipairs(list) do sum = sum + v end
end
return sum
