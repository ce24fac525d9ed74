-- A queue with little Lua: a hash for each opaque task, two lists of ids, leases and counters.
local waiting, running, leases, total = KEYS[1], KEYS[2], KEYS[3], KEYS[4]
local action, payload, now, id = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
if action == 'add' then
  if redis.call('EXISTS', 'task:' .. id) == 1 then return redis.error_reply('ERR duplicate') end
  redis.call('HSET', 'task:' .. id, 'payload', payload, 'status', 'waiting', 'since', now)
  return redis.call('LPUSH', waiting, id)
elseif action == 'take' then
  id = redis.call('LMOVE', waiting, running, 'RIGHT', 'LEFT')
  redis.call('ZADD', leases, now + 30000, id)
  redis.call('HSET', 'task:' .. id, 'status', 'running')
  redis.call('HDEL', 'task:' .. id, 'since')
  return redis.call('HGET', 'task:' .. id, 'payload')
end
local removed = redis.call('LREM', running, -1, id) + redis.call('ZREM', leases, id) + redis.call('DEL', 'task:' .. id)
if removed ~= 3 then return redis.error_reply('ERR not running') end
if redis.call('INCR', total) == 1 then redis.call('EXPIRE', total, 86400) end
return redis.status_reply('OK')
