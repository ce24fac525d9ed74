-- Feature tests, and the mistakes that they must not hide.
local unpack = table.unpack or unpack
if table.move then table.move({}, 1, 1, 1) else table.unpak(unpack(ARGV, 1, 2)) end --> undefined: there is no table.unpak
table.unpack({}) --> undefined: there is no table.unpack in the Lua 5.1 of Redis and evald
if redis.cal then redis.cal('PING') end --> nil-field: did you mean redis.call? --> guarded: did you mean redis.call?
local format = string.fromat --> undefined: did you mean string.format?
format('%d', 1)
local t = table
t.inert({}, 1) --> undefined: did you mean table.insert?
redis.log(redis.LOG_WARN, 'x') --> undefined: there is no redis.LOG_WARN
redis.log(redis.LOG_NOTICE, tostring(cjson.nul)) --> nil-field: did you mean cjson.null?
redis.log(redis.LOG_NOTICE, tostring(cjson.nul)) -- check: ignore undefined
if jit then jit.off() end --> undefined: test for it with rawget(_G, 'jit')
if _G.bit32 then return end --> undefined: test for it with rawget(_G, 'bit32')
_G.shared = 1 --> global: the table _G is read-only
if not table.pack then table.pack = unpack end --> global: the table table is read-only
pcall(function() return redis.cal('PING') end) --> undefined: did you mean redis.call?
pcall(function() return format(amount) end) --> undefined: undefined variable 'amount'

-- A branch for another server.
if not redis.protect then
  redis.call('GTE', KEYS[1]) --> guarded: there is no command GTE
  total = 1 --> guarded: 'total' is a global
end
if false then count = 1 end --> global: 'count' is a global
redis.pcall('DFLYCLUSTER') --> guarded: there is no command DFLYCLUSTER
redis.pcall('GTE', KEYS[1]) --> command: did you mean GET?

-- The outcome of a test takes a way that the checker does not follow.
local has = {integers = math.type ~= nil}
if has.integers then math.type(1) end --> guarded: there is no math.type
local recent = redis.REDIS_VERSION_NUM >= 0x090000
if recent then redis.call('HOLOGRAM', redis.hologram()) end --> guarded: no command HOLOGRAM --> guarded: no redis.hologram
redis.call('HOLOGRAM') --> command: no command HOLOGRAM

-- Redis 7.0 never gets to these.
if type(redis.crypto) == 'table' then redis.crypto.sha256(redis.base64.encode('x')) end
if redis.REDIS_VERSION_NUM >= 0x070400 then redis.call('HPERSIST', KEYS[1], 'FIELDS', 1, 'f') end
if rawget(_G, 'server') then server.log(server.LOG_NOTICE, redis.caller and redis.caller()) end
if redis.date then redis.date.now() else redis.int64.new(1) end --> redis: Redis 7.0 has no redis.int64
if not redis.rollback then return end
redis.rollback('NO')
