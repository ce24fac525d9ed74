-- A queue of waiters: a waiter's place (its ticket) and its being alive (its heartbeat) are two sorted sets, so that a slow
-- turn never costs a living waiter its place, and a dead waiter delays the others by one heartbeat at most.
-- include: shared/args.lua shared/expiry.lua shared/protect.lua

local MAX_WAITERS = 100 -- that a call looks at

local function needs_heartbeat(ms)
  return needs(ms, 'heartbeat must be a whole number of milliseconds from 0 to 315360000000')
end

-- drop_dead removes waiters whose heartbeat has passed, and returns them.
local function drop_dead(queue, alive, now)
  local dead = redis.call('ZRANGEBYSCORE', alive, '-inf', int(now), 'LIMIT', 0, MAX_BATCH)
  if #dead > 0 then
    redis.call('ZREM', alive, unpack(dead))
    redis.call('ZREM', queue, unpack(dead))
  end
  return dead
end

-- is_waiting says whether id has a place. It fails on a key of another type, so call it before any write.
local function is_waiting(queue, alive, id, now)
  local ticket, beat = redis.call('ZSCORE', queue, id), redis.call('ZSCORE', alive, id)
  return ticket and tonumber(beat or 0) > now
end

-- waiters_ahead returns the living waiters that precede id, in order, and whether these are all of them. All precede an id without a place.
local function waiters_ahead(queue, alive, id, now)
  local ahead, living = {}, redis.call('ZCOUNT', alive, '(' .. int(now), '+inf')
  local first = living > 0 and redis.call('ZRANGE', queue, 0, MAX_WAITERS) or {}
  local beats = first[1] and redis.call('ZMSCORE', alive, unpack(first))
  for i = 1, #first do
    if tonumber(beats[i] or 0) > now then
      if first[i] == id then return ahead, true end
      ahead[#ahead + 1] = first[i]
    end
  end
  return ahead, #ahead == living
end

-- keep_waiting renews a waiter's heartbeat, and with a ticket first gives it a new place. It returns the position, from 1.
local function keep_waiting(queue, alive, id, ticket, ends)
  if ticket then
    redis.call('ZADD', queue, int(ticket), id)
  end
  redis.call('ZADD', alive, int(ends), id)
  local position = redis.call('ZRANK', queue, id) + 1 -- before the expiry is set: a moment that has passed deletes the key
  outlive(alive, ends)
  outlive(queue, ends)
  protect(alive)
  protect(queue)
  return position
end

local function stop_waiting(queue, alive, id)
  redis.call('ZREM', queue, id)
  redis.call('ZREM', alive, id)
end

-- waiter_pause shortens a waiter's pause so that it renews its heartbeat in time.
local function waiter_pause(ms, heartbeat)
  return math.max(1, math.min(ms, math.ceil(heartbeat / 3)))
end
