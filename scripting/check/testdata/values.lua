local first = ARGV[0] --> index: the first element is ARGV[1]
for i = 0, #KEYS do redis.call('DEL', KEYS[i]) end --> index: KEYS[1]
for i = 0, #KEYS do if i > 0 then redis.call('DEL', KEYS[i]) end end
if redis.call('EXISTS', KEYS[1]) then return ARGV[-1] end --> condition: EXISTS replies a number --> index: ARGV[#ARGV]
local member = redis.call('sismember', KEYS[1], first)
if first and not member then return end --> condition: SISMEMBER
if not redis.call('HGETALL', KEYS[1]) then return end --> condition: an empty table is true
if redis.call('GET', KEYS[1]) or redis.call('SET', KEYS[1], 1, 'NX') then return end
local n, limit = redis.call('INCR', KEYS[1]), ARGV[1]
if n and n > tonumber(limit) then return redis.call('LLEN', KEYS[1]) or 0 end
if n > limit then return end --> compare: fails
if ARGV[1] ~= -1 then return end --> condition: is always true
if (tonumber(first) or 0) < ARGV[1] then return end --> compare: fails
if #KEYS + 1 == ARGV[1] then return end --> condition: is never true
if redis.call('GET', KEYS[1]) == 3 then return end --> condition: GET replies a string
local stock = redis.call('hget', KEYS[1], 'stock')
if stock < n then return end --> condition: HGET replies a string
if stock == '' or stock == 0 then return end --> condition: HGET replies a string
if stock ~= '0' and stock > 0 then return end --> condition: fails
if stock == '0' and stock == 0 then return end --> condition: is never true
if stock ~= '0' or stock == 0 then return end --> condition: is never true
if ARGV[2] == '1' or ARGV[1] == 1 then return end --> condition: is never true
local count = redis.call('GET', KEYS[1])
count = tonumber(count) or 0
if count > n or stock == ARGV[1] or tonumber(stock) > 0 then return end
if (first or 0) == ARGV[1] or n .. '' == ARGV[1] then return end
return ARGV[0] -- check: ignore index -- the reason
