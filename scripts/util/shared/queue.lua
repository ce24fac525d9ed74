-- A queue of five keys: ready (job to priority and sequence), delayed (job to the moment it is due), leased (job to the
-- end of its lease), body (a hash: "p:id" payload, "t:id" tries made, "m:id" most tries, "r:id" priority, "seq"), dead
-- (job to the moment it failed for good). A job is in exactly one of the four sorted sets.
--
-- The note of "r:id" has the tries that the job began with and, after queue_lease, a try and its lease number. "lease" is
-- the last lease number. "s:id" is the last try of an id whose lease ran out, with that moment and its place in the ring "z:place".
-- "cap" is the most dead jobs to keep, if the user has set that.
-- include: shared/args.lua shared/clock.lua shared/note.lua shared/protect.lua

local MAX_DROPPED = 700 -- jobs without a payload after which a claim stops looking
local MAX_STALLED = 1000 -- expired leases that are remembered
local STALLED_MS = 86400000 -- for so long
local WAKE_MS = 60000 -- TTL of the stream that wakes workers

local function open_queue(keys)
  return {ready = keys[1], delayed = keys[2], leased = keys[3], body = keys[4], dead = keys[5], wake = keys[6]}
end

-- A function reads every key that it may write to before it writes: reading fails on a key of another type.

-- wake unblocks the workers that wait in XREAD. They also check the queue at intervals, so a failure here must not fail the call.
local function wake(q)
  if q.wake and type(redis.pcall('XADD', q.wake, 'MAXLEN', 1, '*', 'wake', 1)) == 'string' then
    redis.pcall('PEXPIRE', q.wake, WAKE_MS)
  end
end

-- enqueue puts a job last among those of its priority (0 comes first).
local function enqueue(q, id, prio)
  local seq = redis.call('HINCRBY', q.body, 'seq', 1)
  redis.call('ZADD', q.ready, int(prio * 17592186044416 + seq), id) -- 2^44 jobs of each of 256 priorities
  protect(q.ready)
  if q.wake and redis.call('ZCARD', q.ready) == 1 then -- workers wait only after they have found the queue empty
    wake(q)
  end
end

-- schedule delays a job. Idle workers sleep until the first delayed job is due, so only a new first one wakes them.
local function schedule(q, id, due)
  redis.call('ZADD', q.delayed, int(due), id)
  protect(q.delayed)
  if q.wake and redis.call('ZRANGE', q.delayed, 0, 0)[1] == id then
    wake(q)
  end
end

-- forget drops a job. If a lease of its id ran out, the next job with that id counts on from this one's last try.
local function forget(q, id)
  local b = redis.call('HMGET', q.body, 's:' .. id, 't:' .. id)
  if b[1] and b[2] then
    redis.call('HSET', q.body, 's:' .. id, with_note(tonumber(b[2]), unpack(note_of(b[1]))))
  end
  redis.call('HDEL', q.body, 'p:' .. id, 't:' .. id, 'm:' .. id, 'r:' .. id)
end

-- trim_dead deletes up to n of the oldest dead jobs beyond cap, and returns how many.
local function trim_dead(q, cap, n)
  local over = math.min(redis.call('ZCARD', q.dead) - cap, n)
  if over <= 0 then return 0 end
  local ids = redis.call('ZRANGE', q.dead, 0, int(over - 1))
  redis.call('ZREM', q.dead, unpack(ids))
  for i = 1, #ids do forget(q, ids[i]) end
  return over
end

-- tries reads a job's tries made, most tries and priority, and the queue's cap on dead jobs.
local function tries(q, id)
  local b = redis.call('HMGET', q.body, 't:' .. id, 'm:' .. id, 'r:' .. id, 'cap')
  return {made = tonumber(b[1]) or 0, most = tonumber(b[2]) or 0, prio = tonumber(b[3]) or 0, cap = b[4] and tonumber(b[4])}
end

-- retry ends a lease: the job is due again after delay, or dead when it has no tries left. Returns 1 if it is dead.
local function retry(q, id, job, delay, now)
  redis.call('ZREM', q.leased, id)
  if job.most == 0 then -- body was deleted: there is nothing to inspect or to run again
    return 1
  elseif job.made >= job.most then
    redis.call('ZADD', q.dead, int(now), id)
    protect(q.dead)
    if job.cap then trim_dead(q, job.cap, 1) end
    return 1
  elseif delay > 0 then
    schedule(q, id, now + delay)
  else
    enqueue(q, id, job.prio)
  end
  return 0
end

-- holds says whether the caller has the lease, by its lease number or its try: a worker that was too slow has not.
local function holds(q, id, number)
  if not redis.call('ZSCORE', q.leased, id) then return false end
  local b = redis.call('HMGET', q.body, 't:' .. id, 'r:' .. id)
  local try, note = tonumber(b[1]), note_of(b[2])
  return number == try or number == note[3] and note[2] == try
end

local function needs_try(n)
  return needs(n, 'try must be the lease that queue_lease returned, or the try that queue_claim returned')
end

-- stalled remembers that the worker of a try may still be running, so that a later job with that id does not repeat the try.
local function stalled(q, id, try, now)
  local place = redis.call('HINCRBY', q.body, 'stalled', 1) % MAX_STALLED
  local oldest = redis.call('HGET', q.body, 'z:' .. place)
  if oldest and note_of(redis.call('HGET', q.body, 's:' .. oldest))[2] == place then
    redis.call('HDEL', q.body, 's:' .. oldest)
  end
  redis.call('HSET', q.body, 'z:' .. place, id, 's:' .. id, with_note(try, now, place))
end

-- reap ends up to n expired leases. It returns how many jobs were requeued, and how many are dead.
local function reap(q, n, now)
  local lost, jobs, dead = redis.call('ZRANGEBYSCORE', q.leased, '-inf', int(now), 'LIMIT', 0, int(n)), {}, 0
  if #lost > 0 then
    redis.call('ZCARD', q.ready)
    redis.call('ZCARD', q.dead)
  end
  for i = 1, #lost do
    jobs[i] = tries(q, lost[i])
  end
  for i = 1, #lost do
    stalled(q, lost[i], jobs[i].made, now)
    dead = dead + retry(q, lost[i], jobs[i], 0, now)
  end
  return #lost - dead, dead
end

-- revive requeues a dead job with more tries. The tries count on, so the worker of an old one cannot end a new one.
local function revive(q, id, job, more)
  redis.call('ZREM', q.dead, id)
  redis.call('HSET', q.body, 'm:' .. id, int(job.made + more))
  enqueue(q, id, job.prio)
end

-- push adds a job from the arguments id delay prio max_tries payload. It returns 1 if it did, 0 if the id is in the queue, -1 if
-- a dead job has it, or an error.
local function push(keys, args, replace_dead)
  local id, delay, prio = args[1], whole(args[2], 0, MAX_MS), whole(args[3], 0, 255)
  local most, payload = whole(args[4], 1, 1000), args[5]
  local bad = needs_text(id, 'id')
    or needs(delay, 'delay must be a whole number of milliseconds from 0 to 315360000000')
    or needs(prio, 'prio must be a whole number from 0 to 255') or needs(most, 'max_tries must be a whole number from 1 to 1000')
    or needs(payload, 'payload is missing')
  if bad then return bad end

  local q = open_queue(keys)
  redis.call('ZCARD', delay > 0 and q.delayed or q.ready)
  local known = redis.call('HMGET', q.body, 't:' .. id, 's:' .. id)
  local last = known[2]
  if known[1] then
    if not redis.call('ZSCORE', q.dead, id) then return 0 end
    if not replace_dead then return -1 end
    redis.call('ZREM', q.dead, id)
    forget(q, id)
    last = redis.call('HGET', q.body, 's:' .. id)
  end
  local now = (last or delay > 0) and now_ms()
  local made = last and now - note_of(last)[1] < STALLED_MS and tonumber(last) or 0
  redis.call('HSET', q.body, 'p:' .. id, payload, 't:' .. id, int(made), 'm:' .. id, int(made + most),
    'r:' .. id, made > 0 and with_note(prio, made) or int(prio))
  protect(q.body)
  if delay > 0 then
    schedule(q, id, now + delay)
  else
    enqueue(q, id, prio)
  end
  return 1
end

-- claim leases jobs by the arguments n lease. It returns the id, payload and try of each, or an error.
-- With redeliver, it first ends expired leases.
local function claim(q, args, now, redeliver)
  local n, lease = whole(args[1], 1, 100), whole(args[2], 1, MAX_MS)
  local bad = needs(n, 'n must be a whole number from 1 to 100') or needs_ms(lease, 'lease')
  if bad then return bad end

  local due = redis.call('ZRANGEBYSCORE', q.delayed, '-inf', int(now), 'LIMIT', 0, 100)
  redis.call('ZCARD', q.leased)
  redis.call('HLEN', q.body)
  if #due > 0 then
    redis.call('ZCARD', q.ready)
  end
  if redeliver then
    reap(q, 100, now)
  end
  for i = 1, #due do
    redis.call('ZREM', q.delayed, due[i])
    enqueue(q, due[i], tonumber(redis.call('HGET', q.body, 'r:' .. due[i])) or 0)
  end
  local reply, dropped = {}, 0
  repeat
    local jobs, before = redis.call('ZRANGE', q.ready, 0, int(n - #reply / 3 - 1)), dropped
    for i = 1, #jobs do
      local id, at = jobs[i], #reply
      local payload = redis.call('HGET', q.body, 'p:' .. id)
      redis.call('ZREM', q.ready, id)
      if payload then
        redis.call('ZADD', q.leased, int(now + lease), id)
        reply[at + 1], reply[at + 2], reply[at + 3] = id, payload, redis.call('HINCRBY', q.body, 't:' .. id, 1)
      else -- body was deleted
        dropped = dropped + 1
      end
    end
  until dropped == before or dropped >= MAX_DROPPED
  if #reply > 0 then
    protect(q.leased)
    protect(q.body)
  end
  if dropped > 0 then
    redis.log(redis.LOG_WARNING, 'dropped ' .. int(dropped) .. ' jobs without a payload: ' .. q.body .. ' was evicted or deleted')
  end
  return reply
end
