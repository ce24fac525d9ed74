-- A fair lock: a string that names the holder, and a queue of waiters.
-- include: lock/shared/waiters.lua

-- holder splits the lock's value "fence:id".
local function holder(lock)
  local value = redis.call('GET', lock)
  if value then
    local fence, id = string.match(value, '^(%d+):(.*)$')
    return id or value, tonumber(fence) or 0
  end
end
