if redis.call('EXISTS', 'session:0') == 1 then return end -- an earlier round has made them
local words = {}
for i = 1, 1000 do words[i] = redis.sha1hex(i) .. redis.sha1hex(-i) .. string.sub(redis.sha1hex(i / 7), 1, 20) end
for i = 0, ARGV[1] - 1 do
  local fields = {}
  for f = 1, 10 + i % 31 do
    fields[2 * f - 1], fields[2 * f] = 'field:' .. f, words[math.random(#words)]
  end
  redis.call('HSET', 'session:' .. i, unpack(fields))
end
