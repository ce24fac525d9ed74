local all = redis.call('SMEMBERS', KEYS[1])
if #all > 0 then redis.call('DEL', unpack(all)) end --> unpack: SMEMBERS can reply more
redis.call('SADD', KEYS[1], unpack(ARGV, 1, 100))
redis.call('SADD', KEYS[1], unpack(ARGV, 2)) --> unpack: a caller can pass more
redis.call('DEL', unpack(redis.call('LRANGE', KEYS[1], 0, -1))) --> unpack: LRANGE
redis.call('DEL', unpack(redis.call('ZRANGE', KEYS[1], 0, 5, 'BYSCORE'))) --> unpack: ZRANGE
local copy = {}
for _, id in ipairs(all) do
  copy[#copy + 1] = id
  redis.call('DEL', ARGV[1] .. id) --> key-prefix: built from an argument
  redis.call('DEL', ARGV[1] .. id .. ':log', KEYS[1] .. id)
  redis.call('DEL', ARGV[2] .. id) -- check: ignore keys
end
redis.call('DEL', unpack(copy)) --> unpack: SMEMBERS
local n = tonumber(redis.call('GET', KEYS[2]))
n = n + 1 --> missing: GET replies false for a missing value, and then '+' fails
n = n .. redis.call('HGET', KEYS[3], 'f') --> missing: '..' fails
local a, b = unpack(redis.call('HMGET', KEYS[4], 'a', 'b'))
n = a * b --> missing: HMGET
local fields = redis.call('HMGET', KEYS[5], 'a', 'b')
if fields[1] == nil then return end --> nil-element: HMGET replies false
if redis.call('SET', KEYS[6], 1, 'NX') == 'OK' then return end --> status: SET replies a status
if 'hash' ~= redis.call('TYPE', KEYS[6]) then --> status: TYPE
  redis.error_reply('ERR no hash') --> no-return: write return
end
local v = redis.call('GET', KEYS[7])
if v == nil or not n then return end --> condition: never nil
n = v == nil and 0 or v --> condition: never nil
n = (redis.call('MEMORY', 'USAGE', KEYS[10]) or 0) + redis.call('MEMORY', 'USAGE', KEYS[11]) --> missing: MEMORY
redis.subscribe('news') --> undefined: there is no redis.subscribe

-- Similar code that is correct.
if v == nil or not v then return end
if not v or v == '' or (nil == v) then return end
if v ~= nil and v then return v + 1 end
if v == nil or (type(v) == 'boolean' and not v) then return end
if fields[2] == nil or fields[2] == false or tonumber(fields[1]) == nil then return end
if redis.call('EXISTS', KEYS[8]) == 1 then return redis.call('GET', KEYS[8]) + 1 end
if redis.call('SET', KEYS[6], 1, 'GET') == 'OK' or redis.call('TYPE', KEYS[6]).ok == 'set' then return end
redis.call('DEL', unpack(all, 1, 100))
redis.call('DEL', unpack(redis.call('LRANGE', KEYS[1], -10, -1)))
redis.call('DEL', unpack(redis.call('ZRANGEBYSCORE', KEYS[1], 0, 5, 'LIMIT', 0, 100)))
local few = redis.call('HKEYS', KEYS[1])
if #few < 1000 then redis.call('DEL', unpack(few)) end
return (redis.call('GET', KEYS[9]) or 0) + 1
