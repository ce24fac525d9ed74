-- Makes holes in the lists that a script gets from the server. Each must have the length and the order of pairs of a table that was
-- filled by appending, as in Redis. holes raises the first difference, or returns 'same'.
local function shape(t)
  local words = {#t}
  for k in pairs(t) do words[#words + 1] = k end
  return table.concat(words, ' ')
end

local function compare(what, t, n, hole)
  local model = {}
  for i = 1, n do model[i] = t[i] end
  for _, change in ipairs{{hole}, {n + 2, true}, {n}} do
    if shape(t) ~= shape(model) then break end
    t[change[1]], model[change[1]] = change[2], change[2]
  end
  if shape(t) ~= shape(model) then
    error(string.format('%s of %d with a hole at %d: length and keys are %s, want %s', what, n, hole, shape(t), shape(model)))
  end
end

local function holes(keys, args)
  local n, hole = #args, tonumber(args[1])
  local key, names, fields = keys[1], {unpack(keys)}, {}
  redis.call('DEL', 'list', 'hash')
  redis.call('SET', key, 'v')
  redis.call('RPUSH', 'list', unpack(args))
  for i = 1, n do
    fields[i] = i
    redis.call('HSET', 'hash', i, i)
  end
  for proto = 2, 3 do
    redis.setresp(proto)
    compare('MGET', redis.call('MGET', unpack(keys)), n, hole)
    compare('LRANGE', redis.call('LRANGE', 'list', 0, -1), n, hole)
    compare('HKEYS', redis.call('HKEYS', 'hash'), n, hole)
    compare('HSCAN', redis.call('HSCAN', 'hash', 0, 'COUNT', 10000)[2], 2 * n, hole)
    for _, step in ipairs{n, 3, 2, 1} do
      for i = 1, n do names[i] = i >= hole and (i - hole) % step == 0 and 'missing' or key end
      compare('MGET with nulls', redis.call('MGET', unpack(names)), n, math.ceil(hole / 2))
    end
  end
  compare('cjson', cjson.decode(cjson.encode{fields})[1], n, hole)
  compare('cmsgpack', cmsgpack.unpack(cmsgpack.pack{fields})[1], n, hole)
  local packed = struct.pack('>BH', 0xdc, n) .. string.rep('\1', hole - 1) .. '\192' .. string.rep('\1', n - hole)
  compare('cmsgpack with nil', cmsgpack.unpack(packed), n, hole)
  compare('keys', keys, n, hole)
  compare('arguments', args, n, hole)
  return 'same'
end
