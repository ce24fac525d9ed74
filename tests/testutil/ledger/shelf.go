package ledger

// Shelf is a module for tests of maps and terms. SHELF.ADD counts up in a field, in a map that keeps the last 20 numbers,
// and in a term. SHELF.COUNT returns the count, or "torn" if they disagree. With several shards it cannot ask the index.
//
// SHELF.ADD also keeps a vector for each number of the map, and sets a deadline unless there is one. SHELF.STATE returns "torn" if
// a deadline was lost or fired twice or early, or if a search disagrees with the vectors. Otherwise it returns "idle", "waiting"
// or "overdue".
const Shelf = `#!lua name=shelf
local module = redis.register_module{}
local Shelf = module.type{name = 'shelf', fields = {'n', 'text:string', 'due', 'armed', 'woken'}, wake = function(shelf, now)
  shelf.woken = now >= shelf.due and shelf.woken + 1 or -1
end}
local function point(n) return struct.pack('<ff', n, 1) end
local function sound(shelf)
  local n, deadline = shelf.n, shelf:deadline()
  if shelf.armed ~= shelf.woken + (deadline and 1 or 0) or deadline and deadline ~= shelf.due then return false end
  if n <= 2 then return true end
  local vectors, count = shelf:vectors(2), math.min(n - 2, 20)
  for _, exact in ipairs{true, false} do
    local ids = vectors:nearest(point(n + 1), 30, {exact = exact})
    if #ids ~= count then return false end
    for i, id in ipairs(ids) do
      if id ~= tostring(n + 1 - i) or vectors:get(id) ~= point(n + 1 - i) then return false end
    end
  end
  return vectors:count() == count
end
module.command{syntax = 'SHELF.STATE key', flags = {'no-writes'}, callback = function(key)
  local shelf = Shelf.find(key)
  if shelf and not sound(shelf) then return 'torn' end
  if not shelf or not shelf:deadline() then return 'idle' end
  return shelf.due < module.now() and 'overdue' or 'waiting'
end}
module.command{syntax = 'SHELF.ADD key', callback = function(key)
  local shelf = Shelf.open(key) or Shelf.create(key)
  local n, m = shelf.n + 1, shelf:map(1)
  shelf.n, shelf.text = n, tostring(n)
  m:set(module.key(n), ('x'):rep(n % 7 * 50))
  m:delete_range(nil, module.key(n - 20))
  if n > 1 and not shelf:deadline() then
    shelf.armed, shelf.due = shelf.armed + 1, module.now() + 1 + n % 5 * 20
    shelf:wake_at(shelf.due)
  end
  if n > 2 then -- a small value without these is inline
    shelf:set_terms{'shelf', key .. '=' .. n}
    local vectors = shelf:vectors(2, {dimensions = 2, metric = 'l2'})
    vectors:put(tostring(n), point(n))
    vectors:remove(tostring(n - 20))
  end
  return n
end}
module.command{syntax = 'SHELF.COUNT key', flags = {'no-writes'}, callback = function(key)
  local shelf = Shelf.open(key)
  if not shelf then return 0 end
  local n, m = shelf.n, shelf:map(1)
  local whole = shelf.text == tostring(n) and m:count() == math.min(n, 20) and m:rank(module.key(n)) == m:count()
  if n > 2 then
    local searched, found = pcall(Shelf.search, {all = {key .. '=' .. n}})
    whole = whole and #shelf:terms() == 2 and (searched and found[1] == key or not searched and tostring(found.err or found):find('shards'))
    whole = whole and (not searched or #Shelf.search{all = {key .. '=' .. n - 1}} == 0)
  end
  return whole and sound(shelf) and n or 'torn'
end}`
