-- Describes keys. ARGV has the largest number of elements of a value to dump (0: none, -1: any), the types of modules that are dumped at any
-- size, then for each key its database, its name, and 1 if it is too large for that.
-- The reply has the time in milliseconds, then for each key its expiry time, and its DUMP or else its length.
local lengths = {string = 'STRLEN', list = 'LLEN', set = 'SCARD', zset = 'ZCARD', hash = 'HLEN', stream = 'XLEN'}
local limit, time, db = tonumber(ARGV[1]), redis.call('TIME'), nil
local out = {time[1] * 1000 + math.floor(time[2] / 1000)}
for i = 3, #ARGV, 3 do
  if db ~= ARGV[i] then
    db = ARGV[i]
    redis.call('SELECT', db)
  end
  local key, value = ARGV[i + 1], 0
  local expiry = redis.call('PEXPIRETIME', key)
  if expiry ~= -2 and limit ~= 0 then
    local kind = redis.call('TYPE', key).ok
    value = lengths[kind] and redis.call(lengths[kind], key) or 0
    local small = lengths[kind] and value <= limit * (kind == 'string' and 256 or 1) or
      ARGV[i + 2] == '0' and string.find(ARGV[2], ' ' .. kind .. ' ', 1, true)
    if limit < 0 or small then value = redis.call('DUMP', key) end
  end
  out[#out + 1] = math.min(expiry, 2 ^ 62)
  out[#out + 1] = value
end
return out
