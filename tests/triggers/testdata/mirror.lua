#!lua name=mirror
-- Two triggers compare e:old and e:new with what ordinary commands read. The first sometimes writes to its key.

local function text(v)
  if type(v) ~= 'table' then return tostring(v) end
  local parts = {}
  for k, item in pairs(v) do parts[#parts + 1] = k .. '=' .. text(item) end
  table.sort(parts)
  return '{' .. table.concat(parts, ' ') .. '}'
end

local function map(list, convert)
  local t = {}
  for i = 1, #list, 2 do t[list[i]] = convert(list[i + 1]) end
  return t
end

local function read(key)
  local kind, t = redis.call('TYPE', key).ok, {}
  if kind == 'none' then return false end
  if kind == 'string' then return redis.call('GET', key) end
  if kind == 'hash' then return map(redis.call('HGETALL', key), tostring) end
  if kind == 'zset' then return map(redis.call('ZRANGE', key, 0, -1, 'WITHSCORES'), tonumber) end
  if kind == 'list' then return redis.call('LRANGE', key, 0, -1) end
  if kind == 'ReJSON-RL' then return redis.json.get(key, '$') end
  if kind == 'set' then
    for _, m in ipairs(redis.call('SMEMBERS', key)) do t[m] = true end
  else
    for i, e in ipairs(redis.call('XRANGE', key, '-', '+')) do t[i] = {id = e[1], fields = map(e[2], tostring)} end
  end
  return t
end

local function same(what, e, got, want)
  if got ~= want then
    redis.call('RPUSH', 'log', string.format('%s of %s on %s: %.80s, want %.80s', what, e.key, e.kind, text(got), text(want)))
  end
end

local keyed = {hash = true, set = true, zset = true}
local writes = {set = {'SADD', 'own'}, list = {'LPOP'}, string = {'APPEND', 'own'},
  zset = {'ZPOPMIN'}, stream = {'XTRIM', 'MAXLEN', 1}, ['ReJSON-RL'] = {'JSON.SET', '$.own', 1}}

local function compareFields(e, old, new)
  local changed, seen = {}, {}
  for _, t in ipairs{old, new} do
    for name in pairs(t) do
      same('old field', e, e:old(name), old[name] or false)
      same('new field', e, e:new(name), new[name] or false)
      if old[name] ~= new[name] and not seen[name] then changed[#changed + 1], seen[name] = name, true end
    end
  end
  table.sort(changed)
  same('changed', e, text(e:changed()), text(changed))
end

local function mirror(name)
  redis.register_trigger{name = name, prefix = 'k', callback = function(e)
    local before, write = text(read(e.key)), writes[e.type]
    local last = text(e:new()) == before -- else an expiry is followed by another change, whose old value shows any fault
    if name == 'a' and write and last and redis.call('INCR', 'calls') % 3 == 0 then
      redis.call(write[1], e.key, unpack(write, 2))
    end
    same('old', e, text(e:old()), redis.call('HGET', name, e.key) or 'false')
    if e.kind ~= 'expire' and e.old_type ~= 'hash' then same('new', e, text(e:new()), before) end
    if keyed[e.type] and keyed[e.old_type] then compareFields(e, e:old(), e:new()) end
    redis.call('HSET', name, e.key, text(last and read(e.key) or not last and e:new()))
  end}
end
mirror('a')
mirror('b')

redis.register_function('compare', function(keys)
  for _, key in ipairs(keys) do
    same('mirror', {key = key, kind = 'read'}, redis.call('HGET', 'b', key) or 'false', text(read(key)))
  end
  return redis.call('LRANGE', 'log', 0, 2)
end)
