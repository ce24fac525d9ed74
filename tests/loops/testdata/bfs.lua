-- Breadth-first search over 10,000 nodes and 50,000 edges in compressed sparse rows.

local NODES, DEGREE = 10000, 5
local first, targets = array('u32', NODES + 1), array('u32', NODES * DEGREE)
for node = 1, NODES + 1 do first[node] = (node - 1) * DEGREE + 1 end
for edge = 1, NODES * DEGREE do targets[edge] = random(NODES) end

return function()
  local depth, queue = array('u32', NODES), array('u32', NODES)
  local head, tail, sum = 1, 1, 0
  queue[1], depth[1] = 1, 1
  while head <= tail do
    local node = queue[head]
    head, sum = head + 1, sum + depth[node]
    for edge = first[node], first[node + 1] - 1 do
      local to = targets[edge]
      if depth[to] == 0 then
        tail = tail + 1
        depth[to], queue[tail] = depth[node] + 1, to
      end
    end
  end
  return sum
end
