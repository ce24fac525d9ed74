-- The waiters of a semaphore. Besides their queue there is the hash wants, of waiter to weight, with the waiter's max as its note.
-- A call is granted if its permits and those of all waiters ahead of it are free, so it never delays one of them.
-- include: shared/args.lua shared/note.lua shared/wake.lua lock/shared/holders.lua lock/shared/waiters.lua

local function open_semaphore(keys)
  return {holders = keys[1], weights = keys[2], queue = keys[3], alive = keys[4], wants = keys[5], wake = keys[6]}
end

local function needs_waiter_keys(s)
  return needs(s.wants or not s.queue, 'the keys queue, alive and wants go together')
end

-- has_waiters says whether the queue has entries, perhaps of dead waiters. It fails on a key of another type, so call it before any write.
local function has_waiters(s)
  return s.queue and redis.call('ZCARD', s.queue) + redis.call('ZCARD', s.alive) + redis.call('HLEN', s.wants) > 0
end

-- held_back returns nil if the waiters ahead of id need no more than the spare permits. Otherwise it returns the ms to wait.
local function held_back(s, id, spare, now)
  local ahead, all = waiters_ahead(s.queue, s.alive, id, now)
  local wants = ahead[1] and redis.call('HMGET', s.wants, unpack(ahead))
  for i = 1, #ahead do
    spare = spare - (tonumber(wants[i]) or 1)
  end
  if spare >= 0 and not all and #ahead <= MAX_WAITERS then -- dead waiters fill the head of the queue, and each waiter's call drops some
    return 1
  elseif spare < 0 or not all then
    return redis.call('ZRANGEBYSCORE', s.alive, '(' .. int(now), '+inf', 'WITHSCORES', 'LIMIT', 0, 1)[2] - now
  end
end

-- tidy_waiters ends every change of the queue. It drops dead waiters.
local function tidy_waiters(s, now)
  local dead = drop_dead(s.queue, s.alive, now)
  if #dead > 0 then
    redis.call('HDEL', s.wants, unpack(dead))
  end
end

-- join_waiters puts id last in the queue, or lets it keep its place.
local function join_waiters(s, id, weight, max, now, heartbeat)
  local ticket = not is_waiting(s.queue, s.alive, id, now) and (redis.call('ZRANGE', s.queue, -1, -1, 'WITHSCORES')[2] or 0) + 1
  keep_waiting(s.queue, s.alive, id, ticket, now + heartbeat)
  redis.call('HSET', s.wants, id, with_note(weight, max))
  outlive(s.wants, now + heartbeat)
  protect(s.wants)
  tidy_waiters(s, now)
end

local function leave_waiters(s, id, now)
  stop_waiting(s.queue, s.alive, id)
  redis.call('HDEL', s.wants, id)
  tidy_waiters(s, now)
end

-- wake_waiters names the waiters whose turn has come, each between two spaces. Every message replaces the earlier ones.
local function wake_waiters(s, now)
  local waiters = waiters_ahead(s.queue, s.alive, nil, now)
  if #waiters == 0 then return end
  local wants, used, n = redis.call('HMGET', s.wants, unpack(waiters)), count_permits(s.holders, s.weights, now), 0
  for i = 1, #waiters do
    used = used + (tonumber(wants[i]) or 1)
    if used > (note_of(wants[i])[1] or 0) then break end
    n = i
  end
  if n > 0 then
    local message = ' ' .. table.concat(waiters, ' ', 1, n) .. ' '
    wake_readers(s.wake, message)
    redis.pcall('SPUBLISH', s.wake, message) -- the user may have no channels
  end
end
