if redis.call('EXISTS', 'page:0', 'page:1', 'page:2') > 0 then return end -- an earlier round has made them
local parts = {}
for i = 1, 2000 do parts[i] = redis.sha1hex(i) end
local text = table.concat(parts)
for i = 0, ARGV[1] - 1 do
  local from = math.random(60000)
  redis.call('SET', 'page:' .. i, string.sub(text, from, from + 19999), 'EX', 600)
end
