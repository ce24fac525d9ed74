-- A queue of five keys: ready (job to priority and sequence), delayed (job to the moment it is due), leased (job to the
-- end of its lease), body (a hash: "p:id" payload, "t:id" tries made, "m:id" most tries, "r:id" priority, "seq"), dead
-- (job to the moment it failed for good; a fraction orders those of one millisecond). A job is in exactly one of the four sorted sets.
--
-- The note of "r:id" has the tries that the job began with and, once it is leased, a try and its lease number. "lease" is
-- the last lease number. "s:id" is the last try of an id whose lease ran out, with that moment and its place in the ring "z:place".
-- "cap" is the most dead jobs to keep, if the user has set that.
-- include: shared/args.lua shared/clock.lua shared/note.lua shared/protect.lua util/shared/queue_order.lua

local MAX_DROPPED = 700 -- jobs without a payload after which a claim stops looking
local MAX_STALLED = 1000 -- expired leases that are remembered
local STALLED_MS = 86400000 -- for so long
local DEATH_STEP = 1 / 2048 -- the least fraction of a millisecond that a score holds until the year 2109

local function open_queue(keys)
  return {ready = keys[1], delayed = keys[2], leased = keys[3], body = keys[4], dead = keys[5], wake = keys[6]}
end

-- A function reads every key that it may write to before it writes: reading fails on a key of another type. check_waiting reads
-- those of enqueue.
local function check_waiting(q)
  redis.call('ZCARD', q.ready)
  redis.call('ZCARD', q.delayed)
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

-- tries reads a job's tries made, most tries and priority, the number of its last lease, and the queue's cap on dead jobs.
local function tries(q, id)
  local b = redis.call('HMGET', q.body, 't:' .. id, 'm:' .. id, 'r:' .. id, 'cap')
  return {id = id, made = tonumber(b[1]) or 0, most = tonumber(b[2]) or 0, prio = tonumber(b[3]) or 0, lease = note_of(b[3])[3] or 0,
    cap = b[4] and tonumber(b[4])}
end

-- bury puts a job last among the dead ones. It ignores those that are over a second ahead, as after the clock was set back.
local function bury(q, id, now)
  local last = redis.call('ZREVRANGEBYSCORE', q.dead, int(now + 1000), int(now), 'WITHSCORES', 'LIMIT', 0, 1)[2]
  redis.call('ZADD', q.dead, string.format('%.17g', last and last + DEATH_STEP or now), id)
  protect(q.dead)
end

-- retry ends a lease: the job is due again after delay, or dead when it has no tries left. Returns 1 if it is dead.
local function retry(q, job, delay, now)
  redis.call('ZREM', q.leased, job.id)
  if job.most == 0 then -- body was deleted: there is nothing to inspect or to run again
    return 1
  elseif job.made >= job.most then
    bury(q, job.id, now)
    if job.cap then trim_dead(q, job.cap, 1) end
    return 1
  end
  enqueue(q, job.id, job.prio, delay, now)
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

-- expired returns the jobs of the first n expired leases, or more. Leases that end in one millisecond are in the order of their numbers.
local function expired(q, n, now)
  local rows, jobs = redis.call('ZRANGEBYSCORE', q.leased, '-inf', int(now), 'WITHSCORES', 'LIMIT', 0, int(n)), {}
  if #rows == 0 then return jobs end
  if #rows == 2 * n and n < MAX_BATCH then -- the last millisecond may have more
    rows = redis.call('ZRANGEBYSCORE', q.leased, '-inf', rows[#rows], 'WITHSCORES', 'LIMIT', 0, MAX_BATCH)
  end
  for i = 1, #rows / 2 do
    jobs[i] = tries(q, rows[2 * i - 1])
    jobs[i].ended, jobs[i].rank = tonumber(rows[2 * i]), i
  end
  table.sort(jobs, function(a, b)
    if a.ended == b.ended and a.lease ~= b.lease then return a.lease < b.lease end
    return a.rank < b.rank
  end)
  return jobs
end

-- reap ends up to n expired leases. It returns how many jobs were requeued, and how many are dead.
local function reap(q, n, now)
  local jobs, dead = expired(q, n, now), 0
  n = math.min(n, #jobs)
  if n > 0 then
    check_waiting(q)
    redis.call('ZCARD', q.dead)
  end
  for i = 1, n do
    stalled(q, jobs[i].id, jobs[i].made, now)
    dead = dead + retry(q, jobs[i], 0, now)
  end
  return n - dead, dead
end

-- revive requeues a dead job with more tries. The tries count on, so the worker of an old one cannot end a new one.
local function revive(q, job, more, now)
  redis.call('ZREM', q.dead, job.id)
  redis.call('HSET', q.body, 'm:' .. job.id, int(job.made + more))
  enqueue(q, job.id, job.prio, 0, now)
end

-- push adds a job from the arguments id delay prio max_tries payload. It returns 1 if it did, 0 if the id is in the queue, -1 if
-- a dead job has it, or an error.
local function push(keys, args, replace_dead)
  local id, delay, prio = args[1], whole(args[2], 0, MAX_MS), whole(args[3], 0, MAX_PRIO)
  local most, payload = whole(args[4], 1, 1000), args[5]
  local bad = needs_text(id, 'id')
    or needs(delay, 'delay must be a whole number of milliseconds from 0 to 315360000000')
    or needs(prio, 'prio must be a whole number from 0 to 255') or needs(most, 'max_tries must be a whole number from 1 to 1000')
    or needs(payload, 'payload is missing')
  if bad then return bad end

  local q = open_queue(keys)
  prio = math.abs(prio) -- "-0" must name the timer of 0
  local known = redis.call('HMGET', q.body, 't:' .. id, 's:' .. id, timer_name(prio))
  local last, timed = known[2], delay > 0 or known[3] -- without a timer, a job that is due at once needs no clock
  redis.call('ZCARD', q.ready)
  if timed then
    redis.call('ZCARD', q.delayed)
  end
  if known[1] then
    if not redis.call('ZSCORE', q.dead, id) then return 0 end
    if not replace_dead then return -1 end
    redis.call('ZREM', q.dead, id)
    forget(q, id)
    last = redis.call('HGET', q.body, 's:' .. id)
  end
  local now = (last or timed) and now_ms()
  local made = last and now - note_of(last)[1] < STALLED_MS and tonumber(last) or 0
  redis.call('HSET', q.body, 'p:' .. id, payload, 't:' .. id, int(made), 'm:' .. id, int(made + most),
    'r:' .. id, made > 0 and with_note(prio, made) or int(prio))
  protect(q.body)
  if timed then
    enqueue(q, id, prio, delay, now)
  else
    make_ready(q, id, prio)
  end
  return 1
end

-- lease_ready leases the first n ready jobs until a moment. Each has its id, payload, try, lease number, and the tries that
-- it began with.
local function lease_ready(q, n, ends, last_number)
  local jobs, dropped = {}, 0
  repeat
    local ids, before = redis.call('ZRANGE', q.ready, 0, int(n - #jobs - 1)), dropped
    for i = 1, #ids do
      local id = ids[i]
      local b = redis.call('HMGET', q.body, 'p:' .. id, 't:' .. id, 'r:' .. id)
      redis.call('ZREM', q.ready, id)
      if b[1] then
        local job = {id = id, payload = b[1], try = (tonumber(b[2]) or 0) + 1, number = last_number + #jobs + 1,
          began = note_of(b[3])[1] or 0}
        redis.call('ZADD', q.leased, int(ends), id)
        redis.call('HSET', q.body, 't:' .. id, int(job.try), 'r:' .. id, with_note(tonumber(b[3]) or 0, job.began, job.try, job.number),
          'lease', int(job.number))
        jobs[#jobs + 1] = job
      else -- body was deleted
        dropped = dropped + 1
      end
    end
  until dropped == before or dropped >= MAX_DROPPED
  if #jobs > 0 then
    protect(q.leased)
    protect(q.body)
  end
  if dropped > 0 then
    redis.log(redis.LOG_WARNING, 'dropped ' .. int(dropped) .. ' jobs without a payload: ' .. q.body .. ' was evicted or deleted')
  end
  return jobs
end

-- claim leases jobs by the arguments n lease. It returns them as lease_ready does, or nil and an error. With redeliver, it first ends
-- expired leases.
local function claim(q, args, redeliver)
  local n, lease = whole(args[1], 1, 100), whole(args[2], 1, MAX_MS)
  local bad = needs(n, 'n must be a whole number from 1 to 100') or needs_ms(lease, 'lease')
  if bad then return nil, bad end

  local micros = now_us()
  local now = math.floor(micros / 1000)
  -- The clock keeps the lease numbers apart from tries, and from those of a queue that was deleted or restored.
  local last_number = math.max(micros, tonumber(redis.call('HGET', q.body, 'lease')) or 0)
  if redeliver then
    reap(q, MAX_BATCH, now)
  else
    redis.call('ZCARD', q.leased)
  end
  promote(q, n, now)
  return lease_ready(q, n, now + lease, last_number)
end
