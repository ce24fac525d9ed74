#!lua name=trail
-- The port of trail.c. It saves the items in the opposite order.

local module = redis.register_module{name = 'trail'}

local Trail = module.type{name = 'trailtype', rdb = {
  version = 2,
  save = function(trail, write)
    local positions, items = trail:map(1):range()
    write('i', #items)
    for i, item in ipairs(items) do write('is', module.unkey(positions[i]), item) end
  end,
  load = function(trail, read)
    for _ = 1, read('i') do
      local position, item = read('is')
      trail:map(1):set(module.key(position), item)
    end
  end,
}}

local function put(key, position, item)
  local items = (Trail.open(key) or Trail.create(key)):map(1)
  local count = items:count() + 1
  module.check(position == 0 or position == count, 'ERR not the next position')
  items:set(module.key(count), item)
  module.replicate('TRAILSET', key, count, item)
  return count
end

module.command{syntax = 'TRAILADD key item', callback = function(key, item) return put(key, 0, item) end}
module.command{syntax = 'TRAILSET key position:integer item', callback = put}
module.command{syntax = 'TRAILLIST key', flags = {'no-writes'}, callback = function(key)
  local trail = Trail.open(key)
  return trail and trail:map(1):values() or {}
end}
