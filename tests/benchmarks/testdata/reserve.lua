-- A queue of JSON documents. Taking a job rewrites it with one more attempt, and keeps it in a sorted set until its deadline.
local waiting, taken, action = KEYS[1], KEYS[2], ARGV[1]
if action == 'add' then return redis.call('RPUSH', waiting, ARGV[2]) end
if action == 'finish' then return #redis.call('ZPOPMIN', taken) end
local original = redis.call('LPOP', waiting)
local job = cjson.decode(original)
job.attempts = job.attempts + 1
local counted = cjson.encode(job)
redis.call('ZADD', taken, ARGV[3], counted)
return {original, counted}
