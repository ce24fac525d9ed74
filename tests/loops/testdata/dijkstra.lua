-- Shortest paths over 10,000 nodes and 50,000 edges, with a binary heap in tables.

local NODES, DEGREE = 10000, 5
local first, targets, weights = {}, {}, {}
for node = 1, NODES + 1 do first[node] = (node - 1) * DEGREE + 1 end
for edge = 1, NODES * DEGREE do targets[edge], weights[edge] = random(NODES), random(100) end

local function push(heap, key, item)
  local keys, items, i = heap.keys, heap.items, heap.size + 1
  heap.size = i
  while i > 1 do
    local parent = math.floor(i / 2)
    if keys[parent] <= key then break end
    keys[i], items[i] = keys[parent], items[parent]
    i = parent
  end
  keys[i], items[i] = key, item
end

local function pop(heap)
  local keys, items, size = heap.keys, heap.items, heap.size - 1
  local top_key, top_item, key, item, i = keys[1], items[1], keys[size + 1], items[size + 1], 1
  heap.size = size
  while 2 * i <= size do
    local child = 2 * i
    if child < size and keys[child + 1] < keys[child] then child = child + 1 end
    if key <= keys[child] then break end
    keys[i], items[i] = keys[child], items[child]
    i = child
  end
  keys[i], items[i] = key, item
  return top_key, top_item
end

return function()
  local distance, heap, sum = {}, {keys = {}, items = {}, size = 0}, 0
  for node = 1, NODES do distance[node] = math.huge end
  distance[1] = 0
  push(heap, 0, 1)
  while heap.size > 0 do
    local d, node = pop(heap)
    if d == distance[node] then
      sum = sum + d
      for edge = first[node], first[node + 1] - 1 do
        local to, via = targets[edge], d + weights[edge]
        if via < distance[to] then
          distance[to] = via
          push(heap, via, to)
        end
      end
    end
  end
  return sum
end
