-- Completes the active job and takes the next one, as a busy worker does.
local queue, now = KEYS[1], redis.call('TIME')[1]
local done = redis.call('LINDEX', queue .. ':active', -1)
if done then
  local job = queue .. ':' .. done
  local keep = cjson.decode(redis.call('HGET', job, 'opts')).removeOnComplete
  redis.call('DEL', job .. ':lock')
  redis.call('LREM', queue .. ':active', -1, done)
  redis.call('HSET', job, 'returnvalue', ARGV[2], 'finishedOn', now)
  redis.call('ZADD', queue .. ':completed', done, done)
  for _, old in ipairs(redis.call('ZREVRANGE', queue .. ':completed', keep, -1)) do redis.call('DEL', queue .. ':' .. old) end
  redis.call('ZREMRANGEBYRANK', queue .. ':completed', 0, -keep - 1)
  redis.call('XADD', queue .. ':events', 'MAXLEN', '~', 10000, '*', 'event', 'completed', 'jobId', done, 'returnvalue', ARGV[2])
end
local id = redis.call('RPOPLPUSH', queue .. ':wait', queue .. ':active')
if not id then return false end
local job = queue .. ':' .. id
redis.call('SET', job .. ':lock', ARGV[1], 'PX', 30000)
redis.call('HSET', job, 'processedOn', now)
redis.call('HINCRBY', job, 'attemptsStarted', 1)
redis.call('XADD', queue .. ':events', 'MAXLEN', '~', 10000, '*', 'event', 'active', 'jobId', id)
return redis.call('HGETALL', job)
