-- A min-heap of strings in the fields of a hash: "name" is its size, and "name:1" to "name:size" are its entries. An empty heap has no
-- fields. Each entry has four children, which one command reads.
-- include: shared/args.lua

-- open_heap returns a heap with its size and its least entry, top. That is false if the heap is empty.
local function open_heap(key, name)
  local b = redis.call('HMGET', key, name, name .. ':1')
  return {key = key, name = name, prefix = name .. ':', size = tonumber(b[1]) or 0, top = b[2]}
end

local function heap_push(heap, entry)
  heap.size = heap.size + 1
  local at, writes = heap.size, {heap.name, int(heap.size)}
  while at > 1 do
    local up = math.floor((at + 2) / 4)
    local parent = up == 1 and heap.top or redis.call('HGET', heap.key, heap.prefix .. up)
    if parent < entry then break end
    writes[#writes + 1] = heap.prefix .. at
    writes[#writes + 1] = parent
    at = up
  end
  redis.call('HSET', heap.key, heap.prefix .. at, entry, unpack(writes))
  if at == 1 then heap.top = entry end
end

-- heap_pop removes the least entry.
local function heap_pop(heap)
  local prefix, size = heap.prefix, heap.size - 1
  heap.size, heap.top = size, false
  if size == 0 then
    redis.call('HDEL', heap.key, heap.name, prefix .. 1)
    return
  end
  local last = prefix .. (size + 1)
  local entry, at, writes = redis.call('HGET', heap.key, last), 1, {heap.name, int(size)}
  redis.call('HDEL', heap.key, last)
  while 4 * at - 2 <= size do
    local first, least, down = 4 * at - 2, entry, nil
    local children = redis.call('HMGET', heap.key, prefix .. first, prefix .. (first + 1), prefix .. (first + 2), prefix .. (first + 3))
    for i = 1, 4 do
      if children[i] and children[i] < least then least, down = children[i], first + i - 1 end
    end
    if not down then break end
    writes[#writes + 1] = prefix .. at
    writes[#writes + 1] = least
    heap.top, at = heap.top or least, down
  end
  redis.call('HSET', heap.key, prefix .. at, entry, unpack(writes))
  heap.top = heap.top or entry
end
