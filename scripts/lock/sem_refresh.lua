#!lua flags=allow-oom
-- @name sem_refresh
-- @purpose Renew the lease on the caller's semaphore permits. Expired permits are not reacquired.
-- @key holders (zset) holder to deadline
-- @key [weights] (hash) required if it was passed to sem_acquire
-- @arg id (string) names the holder
-- @arg lease (ms) new time until the permits expire; never shortens the current lease
-- @reply outcome (1=extended|-1=lost) lost: the permits expired or were released
-- @reply ttl (ms) new time to live, 0 = lost
-- @change A new duration applies from this call on. It can lengthen what the same owner holds, but never shortens it.
-- @complexity O(log N) with N holders
-- @flags allow-oom
-- @idempotent
-- @since 0.1.0
-- @example FCALL sem_refresh 2 sem:{db} sem:{db}:weights w1 10000
-- include: shared/args.lua shared/protect.lua shared/clock.lua shared/expiry.lua

local holders, weights, id, lease = KEYS[1], KEYS[2], ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs_text(id, 'id') or needs_ms(lease, 'lease')
if bad then return bad end

local now = now_ms()
local deadline = tonumber(redis.call('ZSCORE', holders, id) or 0)
if weights then
  redis.call('HLEN', weights) -- fails on a key of another type, before anything is written
end
if deadline <= now then
  return {-1, 0}
end
if now + lease > deadline then
  deadline = now + lease
  redis.call('ZADD', holders, int(deadline), id)
  outlive(holders, deadline)
  protect(holders)
  if weights then
    outlive(weights, deadline)
    protect(weights)
  end
end
return {1, deadline - now}
