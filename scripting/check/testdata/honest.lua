-- What real scripts do, and what is no mistake.
local rcall, unused_on_purpose = redis.call, nil -- check: ignore unused
local _, seconds = redis.call('TIME'), 5
local ok, reply = pcall(rcall, 'GET', KEYS[1])
if not ok then return redis.error_reply('BAD') end

-- Optional parameters.
local function page(key, from, to, order)
  if order == 'desc' then return rcall('ZREVRANGE', key, from or 0, to or -1) end
  return rcall('ZRANGE', key, from or 0, to or -1)
end
local function twice(n, by) if by then return n * by end return n * 2 end
local function either(n, by) return n and n > 1 and n * by end

-- Several results of one call, of which the last is needed.
local first, second = unpack(page(KEYS[1])) -- first is not read
local function varargs(...) return select('#', ...) + #arg end

-- Recursion, shadowing, methods.
local function depth(t) return type(t) == 'table' and 1 + depth(t[1]) or 0 end
local queue = {name = KEYS[2]}
function queue:push(v) return rcall('LPUSH', self.name, v) end
queue:push(ARGV[1])
local function key(k) return k end
while true do
  if rcall('LLEN', key(KEYS[1])) > 0 then break end
  rcall('RPUSH', KEYS[1], 1)
end
for i = 1, #KEYS do rcall('DEL', KEYS[i]) end
rcall('DEL', unpack(KEYS))
rcall('EVAL', 'return 1', 0) -- check: ignore command
rcall('MSET', KEYS[1], 'a', KEYS[2], 'b')
rcall('XREAD', 'COUNT', 1, 'STREAMS', KEYS[1], '0')
rcall('my.command', 'anything')
-- check: ignore keys
rcall('INCR', 'calls')
rcall('ZUNIONSTORE', KEYS[1], #KEYS, unpack(KEYS))
rcall(ARGV[1], 'x')
local enabled = rcall('HGET', KEYS[1], 'enabled')
if enabled == '1' or enabled == 'true' or enabled == 1 then return end
if enabled ~= 0 and enabled ~= '0' then return end
if ARGV[1] == 1 or ARGV[1] == '1' then return end
do local x x = 5 if x then rcall('PING') end end
return {seconds, second, twice(2), either(), varargs(), depth{}, reply, tonumber(ARGV[2]) == 5, #ARGV == 3}
