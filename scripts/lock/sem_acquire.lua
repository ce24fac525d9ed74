#!lua
-- @name sem_acquire
-- @purpose Acquire permits of a counting semaphore under a lease, or renew the lease if the same id already holds them.
-- @key holders (zset) holder to deadline
-- @key [weights] (hash) required for weights above 1; every call must then pass it
-- @arg id (string) names the holder; the same id again renews, never shortens, and keeps its weight
-- @arg max (count) total permits, 1 to 1000000
-- @arg weight (count) permits to take, 1 to 1000000; 0 only checks
-- @arg lease (ms) time until the permits expire
-- @reply held (bool) true: acquired, or with weight 0, a permit is available
-- @reply in_use (count) permits
-- @reply retry (ms) until enough permits expire for this call, unless they are renewed or taken; -1 = weight exceeds max
-- @change A new max applies at once, but revokes no permit. A holder keeps its weight, and its lease is never shortened.
-- @complexity O(log N) with N holders; with weights O(N) for next_free
-- @flags none
-- @since 0.1.0
-- @example FCALL sem_acquire 2 sem:{db} sem:{db}:weights w1 5 1 10000
-- include: shared/args.lua shared/clock.lua lock/shared/holders.lua

local holders, weights, id, max = KEYS[1], KEYS[2], ARGV[1], whole(ARGV[2], 1, 1000000)
local weight, lease = whole(ARGV[3], 0, 1000000), whole(ARGV[4], 1, MAX_MS)
local bad = needs_text(id, 'id')
  or needs(max, 'max must be a whole number from 1 to 1000000')
  or needs(weight, 'weight must be a whole number from 0 to 1000000') or needs_ms(lease, 'lease')
  or needs(weights or weight <= 1, 'weights other than 1 need the key weights')
if bad then return bad end

local now = now_ms()
local used, gone = count_permits(holders, weights, now)
local deadline = tonumber(redis.call('ZSCORE', holders, id) or 0)
if deadline > now then
  if weight > 0 then
    drop_permits(holders, weights, gone, used)
    add_permit(holders, weights, id, weights and redis.call('HGET', weights, id) or 1, now, lease, used)
  end
  return {1, used, 0}
end
if used + math.max(weight, 1) > max then
  if weight > max then
    return {0, used, -1}
  end
  return {0, used, permits_free_in(holders, weights, now, used + math.max(weight, 1) - max)}
end
if weight > 0 then
  drop_permits(holders, weights, gone, used)
  used = used + weight
  add_permit(holders, weights, id, weight, now, lease, used)
end
return {1, used, 0}
