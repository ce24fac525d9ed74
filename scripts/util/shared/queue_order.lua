-- The order in which a queue's jobs run: by priority, then by the millisecond in which they fall due, then as they were added.
--
-- The sorted set delayed orders jobs only by that millisecond. So each priority also has a timer in body: the heap "h:priority", with an
-- entry for each delayed job that sorts by millisecond and sequence number. Within a priority, all ready jobs precede all delayed ones.
--
-- A timer is only an index, because the scripts of 0.7.0 change delayed without it. A job without an entry runs all the same, and an
-- entry without a job is skipped.
-- include: shared/args.lua shared/protect.lua shared/wake.lua util/shared/heap.lua

local MAX_PRIO = 255
local LEASE_STEPS = 100 -- timer entries that each of the two passes of a lease takes; at least as many as the jobs that it can lease
local ADD_STEPS = 4 -- those that a call takes when it enqueues, so that timers also shrink if only the scripts of 0.7.0 lease

local function timer_name(prio)
  return 'h:' .. prio
end

local function timer_of(q, prio)
  q.timers = q.timers or {}
  q.timers[prio] = q.timers[prio] or open_heap(q.body, timer_name(prio))
  return q.timers[prio]
end

local function timer_entry(due, seq, id)
  return string.format('%014.0f%014.0f', due, seq) .. id
end

local function entry_due(entry)
  return tonumber(string.sub(entry, 1, 14))
end

local function entry_id(entry)
  return string.sub(entry, 29)
end

local function prio_of(q, id)
  return tonumber(redis.call('HGET', q.body, 'r:' .. id)) or 0
end

-- make_ready puts a job last among the ready ones of its priority (0 comes first).
local function make_ready(q, id, prio)
  local seq = redis.call('HINCRBY', q.body, 'seq', 1)
  redis.call('ZADD', q.ready, int(prio * 17592186044416 + seq), id) -- 2^44 jobs of each of 256 priorities
  protect(q.ready)
  if q.wake and redis.call('ZCARD', q.ready) == 1 then -- workers wait only after they have found the queue empty
    wake_readers(q.wake, 1)
  end
end

-- advance makes a timer's jobs ready that are due by a moment, and takes at most so many steps. It returns the steps that are left, and
-- whether it has finished.
local function advance(q, timer, moment, steps)
  while timer.top and entry_due(timer.top) <= moment do
    if steps == 0 then return 0, false end
    local id, due = entry_id(timer.top), entry_due(timer.top)
    heap_pop(timer)
    if tonumber(redis.call('ZSCORE', q.delayed, id)) == due then
      redis.call('ZREM', q.delayed, id)
      make_ready(q, id, prio_of(q, id))
    end
    steps = steps - 1
  end
  return steps, true
end

-- enqueue lets a job run after delay, behind all jobs of its priority that are due by then.
local function enqueue(q, id, prio, delay, now)
  local timer = timer_of(q, prio)
  local steps, finished = advance(q, timer, now, q.steps or ADD_STEPS)
  q.steps = steps
  if delay == 0 and finished then
    return make_ready(q, id, prio)
  end
  heap_push(timer, timer_entry(now + delay, redis.call('HINCRBY', q.body, 'seq', 1), id))
  redis.call('ZADD', q.delayed, int(now + delay), id)
  protect(q.delayed)
  -- Idle workers sleep until the first delayed job is due, so only a new first one wakes them.
  if q.wake and redis.call('ZRANGE', q.delayed, 0, 0)[1] == id then
    wake_readers(q.wake, 1)
  end
end

-- promote_oldest makes the jobs ready that have been due for longest. due has ids and their moments. It returns whether it took them all.
local function promote_oldest(q, due, n)
  local steps, finished = LEASE_STEPS, true
  for i = 1, #due, 2 do
    local id, prio = due[i], prio_of(q, due[i])
    steps, finished = advance(q, timer_of(q, prio), tonumber(due[i + 1]), steps)
    -- Entries without a job can use up the steps. The lease must still find its n jobs.
    if not finished and redis.call('ZCARD', q.ready) >= n then return false end
    if redis.call('ZREM', q.delayed, id) == 1 then
      make_ready(q, id, prio)
    end
  end
  return true
end

-- promote_urgent makes the most urgent due jobs ready.
local function promote_urgent(q, now)
  local names, steps = {}, LEASE_STEPS
  for prio = 0, MAX_PRIO do names[prio + 1] = timer_name(prio) end
  local sizes = redis.call('HMGET', q.body, unpack(names))
  for prio = 0, MAX_PRIO do
    if sizes[prio + 1] and steps > 0 then
      steps = advance(q, timer_of(q, prio), now, steps)
    end
  end
end

-- promote makes due jobs ready, among them all that belong to the next n to run.
local function promote(q, n, now)
  local due = redis.call('ZRANGEBYSCORE', q.delayed, '-inf', int(now), 'WITHSCORES', 'LIMIT', 0, MAX_BATCH)
  if #due == 0 then return end
  redis.call('ZCARD', q.ready)
  if not promote_oldest(q, due, n) or #due == 2 * MAX_BATCH then
    promote_urgent(q, now)
  end
end
