package ledger

// Shelf is a module for tests of maps and terms. SHELF.ADD counts up in a field, in a map that keeps the last 20 numbers,
// and in a term. SHELF.COUNT returns the count, or "torn" if they disagree. With several shards it cannot ask the index.
const Shelf = `#!lua name=shelf
local module = redis.register_module{}
local Shelf = module.type{name = 'shelf', fields = {'n', 'text:string'}}
module.command{syntax = 'SHELF.ADD key', callback = function(key)
  local shelf = Shelf.open(key) or Shelf.create(key)
  local n, m = shelf.n + 1, shelf:map(1)
  shelf.n, shelf.text = n, tostring(n)
  m:set(module.key(n), ('x'):rep(n % 7 * 50))
  m:delete_range(nil, module.key(n - 20))
  if n > 2 then shelf:set_terms{'shelf', key .. '=' .. n} end -- until then the value is inline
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
  return whole and n or 'torn'
end}`
