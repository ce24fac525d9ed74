#!lua name=lab
local module = redis.register_module{category = 'lab'}
-- Every chunk shares the string 'size', so that field takes the VM's fast paths.
local T = module.type{name = 'lab-value', fields = {'n', 'size'}, rdb = {
  save = function(v, write) write('is', v.n, v:buffer(1)) end,
  load = function(v, read)
    v.n = read('i')
    while v.n == 13 do end
    v:buffer(1):set(read('s'))
  end,
}}
local kept = {}

-- Runs a test's code with the value v and its buffer b.
local function run(key, code)
  local v = T.open(key) or T.create(key)
  return assert(loadstring('local module, T, kept, key, v, b = ... ' .. code))(module, T, kept, key, v, v:buffer(1))
end

module.command{syntax = 'LAB key code', callback = run}
module.command{syntax = 'LAB.READ key code', flags = {'no-writes'}, callback = run}
module.command{syntax = 'LAB.SOURCE key:readkey code', callback = run}
module.command{syntax = 'LAB.WAIT key code', flags = {'blocking'}, callback = run}
