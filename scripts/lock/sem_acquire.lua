#!lua
-- @name sem_acquire
-- @purpose Acquire permits of a fair semaphore under a lease, or join its queue. The lease is renewed if the same id already holds them.
-- @key holders (zset) holder to deadline
-- @key [weights] (hash) required for weights above 1; every call must then pass it
-- @key [queue] (zset) waiter to ticket; needs alive and wants
-- @key [alive] (zset) waiter to the end of its heartbeat
-- @key [wants] (hash) waiter to weight
-- @arg id (string) names the holder; the same id again renews, never shortens, and keeps its weight
-- @arg max (count) total permits, 1 to 1000000
-- @arg weight (count) permits to take, 1 to 1000000; 0 only checks
-- @arg lease (ms) time until the permits expire
-- @arg [heartbeat=0] (ms) how long a refused caller keeps its place in the queue without another call; 0 = do not queue
-- @reply held (bool) true: acquired, or with weight 0, a permit is available; permits that earlier waiters need are not
-- @reply in_use (count) permits
-- @reply retry (ms) until enough permits or a heartbeat expire, and for a waiter at most a third of its own; -1 = weight exceeds max
-- @change A new max applies at once, but revokes no permit. A holder keeps its weight, and its lease is never shortened.
-- @complexity O(log N) with N holders; with weights O(N) for retry; plus up to 100 waiters
-- @flags none
-- @auxiliary
-- @since 0.1.0
-- @example FCALL sem_acquire 5 sem:{db} sem:{db}:weights sem:{db}:queue sem:{db}:alive sem:{db}:wants w1 5 1 10000 1000
-- include: shared/args.lua shared/clock.lua lock/shared/semaphore.lua

local s, id, max = open_semaphore(KEYS), ARGV[1], whole(ARGV[2], 1, 1000000)
local weight, lease, heartbeat = whole(ARGV[3], 0, 1000000), whole(ARGV[4], 1, MAX_MS), whole(ARGV[5] or 0, 0, MAX_MS)
local holders, weights = s.holders, s.weights
local bad = needs_text(id, 'id')
  or needs(max, 'max must be a whole number from 1 to 1000000')
  or needs(weight, 'weight must be a whole number from 0 to 1000000') or needs_ms(lease, 'lease') or needs_heartbeat(heartbeat)
  or needs(weights or weight <= 1, 'weights other than 1 need the key weights')
  or needs_waiter_keys(s) or needs(s.queue or heartbeat == 0, 'a heartbeat needs the keys queue, alive and wants')
if bad then return bad end

local now, contended = now_ms(), has_waiters(s)
local used, gone = count_permits(holders, weights, now)
local deadline = tonumber(redis.call('ZSCORE', holders, id) or 0)
if deadline > now then
  if weight > 0 then
    drop_permits(holders, weights, gone, used)
    add_permit(holders, weights, id, weights and redis.call('HGET', weights, id) or 1, now, lease, used)
  end
  return {1, used, 0}
end
if weight > max then
  return {0, used, -1}
end
local spare, retry = max - used - math.max(weight, 1), nil
if spare < 0 then
  retry = permits_free_in(holders, weights, now, -spare)
elseif contended then
  retry = held_back(s, id, spare, now)
end
if retry then
  if weight > 0 and heartbeat > 0 then
    join_waiters(s, id, weight, max, now, heartbeat)
    retry = waiter_pause(retry > 0 and retry or heartbeat, heartbeat)
  end
  return {0, used, retry}
end
if weight > 0 then
  drop_permits(holders, weights, gone, used)
  used = used + weight
  add_permit(holders, weights, id, weight, now, lease, used)
  if contended then
    leave_waiters(s, id, now)
  end
end
return {1, used, 0}
