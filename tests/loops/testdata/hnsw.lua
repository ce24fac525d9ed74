-- Beam search for nearest neighbours, as in one layer of an HNSW graph.

local NODES, DIMENSIONS, LINKS, BEAM = 2000, 16, 12, 32
local vectors, links = array('f32', NODES * DIMENSIONS), array('u32', NODES * LINKS)
for i = 1, NODES * DIMENSIONS do vectors[i] = random(256) / 16 end
for i = 1, NODES * LINKS do links[i] = random(NODES) end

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

local function distance(a, b)
  local from_a, from_b, sum = (a - 1) * DIMENSIONS, (b - 1) * DIMENSIONS, 0
  for i = 1, DIMENSIONS do
    local d = vectors[from_a + i] - vectors[from_b + i]
    sum = sum + d * d
  end
  return sum
end

local function search(query)
  local candidates, best, visited = {keys = {}, items = {}, size = 0}, {keys = {}, items = {}, size = 0}, {true}
  push(candidates, distance(query, 1), 1)
  push(best, -distance(query, 1), 1)
  while candidates.size > 0 do
    local nearest, node = pop(candidates)
    if nearest > -best.keys[1] then break end
    for i = (node - 1) * LINKS + 1, node * LINKS do
      local other = links[i]
      if not visited[other] then
        visited[other] = true
        local d = distance(query, other)
        if best.size < BEAM or d < -best.keys[1] then
          push(candidates, d, other)
          push(best, -d, other)
          if best.size > BEAM then pop(best) end
        end
      end
    end
  end
  return best
end

return function()
  local sum = 0
  for query = 101, 105 do
    local best = search(query)
    for i = 1, best.size do sum = sum + best.items[i] end
  end
  return sum
end
