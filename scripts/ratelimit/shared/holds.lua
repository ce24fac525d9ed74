-- Holds on a budget or a balance, and the records that make a settlement count once. The keys are a sorted set of deadlines and a
-- hash of amounts.
--
-- A hold that expires or is settled leaves a record. A settlement is charged if it finds a hold or the record of an expired one, so
-- that a repeat is never charged, however late it comes. Records share the keys of the holds, because callers of 0.7.0 pass no others.
-- They have names, scores and values that the functions of 0.7.0 pass over.
-- include: shared/args.lua

local RECORD = '\0record\0' -- with the id, a record's name. Its value is the state and the amount
local RECORD_SCORE = 1000000000000000 -- plus the moment at which it is forgotten, a record's score
local EXPIRED_RETENTION = 2592000000 -- 30 days
local SWEEP = 100 -- expired holds, and old records, that a call removes in passing

local settlement = {charged = 1, late = 2, repeated = 0, unknown = -1, conflict = -2}

local function needs_hold_id(id)
  return needs_text(id, 'id') or needs(string.sub(id, 1, #RECORD) ~= RECORD, 'id must not begin with \\0record\\0')
end

-- read_holds writes nothing, and fails on keys of another type. Its result has:
--   due       up to limit expired holds, and that of id if it has expired; each {id, deadline, amount}
--   state     of id: 'held', 'expired', 'settled', or nil if it is unknown
--   amount    that id holds or held, or that it was charged
--   deadline  of id's hold
local function read_holds(keys, id, now, limit)
  local h = {holds = keys[2], costs = keys[3], id = id, now = now, limit = limit, due = {}}
  redis.call('HLEN', h.costs)
  local expired, listed = redis.call('ZRANGEBYSCORE', h.holds, '-inf', int(now), 'WITHSCORES', 'LIMIT', 0, limit), false
  for i = 1, #expired, 2 do
    local amount = tonumber(redis.call('HGET', h.costs, expired[i])) or 0
    h.due[#h.due + 1] = {id = expired[i], deadline = tonumber(expired[i + 1]), amount = amount}
    listed = listed or expired[i] == id
  end
  if not id then
    return h
  end
  local stored = redis.call('HMGET', h.costs, id, RECORD .. id)
  h.amount = tonumber(stored[1])
  h.deadline = h.amount and tonumber(redis.call('ZSCORE', h.holds, id))
  if h.deadline and h.deadline > now then
    h.state = 'held'
  elseif h.deadline then
    h.state = h.deadline + EXPIRED_RETENTION > now and 'expired' or nil
    if not listed then
      h.due[#h.due + 1] = {id = id, deadline = h.deadline, amount = h.amount}
    end
  elseif stored[2] and (tonumber(redis.call('ZSCORE', h.holds, RECORD .. id)) or 0) > RECORD_SCORE + now then
    local state, amount = string.match(stored[2], '^(%a+) (%d+)$')
    h.state, h.amount = state, tonumber(amount)
  end
  return h
end

local function put_entry(h, name, score, value)
  redis.call('ZADD', h.holds, int(score), name)
  redis.call('HSET', h.costs, name, value)
end

local function drop_entries(h, ...)
  redis.call('ZREM', h.holds, ...)
  redis.call('HDEL', h.costs, ...)
end

-- sweep_holds replaces the due holds by records, and removes old records. It must precede the other writes of a call.
local function sweep_holds(h)
  for _, hold in ipairs(h.due) do
    drop_entries(h, hold.id)
    put_entry(h, RECORD .. hold.id, RECORD_SCORE + hold.deadline + EXPIRED_RETENTION, 'expired ' .. int(hold.amount))
  end
  local old = redis.call('ZRANGEBYSCORE', h.holds, int(RECORD_SCORE), int(RECORD_SCORE + h.now), 'LIMIT', 0, h.limit)
  if #old > 0 then
    drop_entries(h, unpack(old))
  end
end

-- put_hold makes or extends the hold of h.id. It never shortens one.
local function put_hold(h, amount, duration)
  local deadline = h.now + duration
  if h.state == 'held' then
    amount, deadline = h.amount, math.max(deadline, h.deadline)
  elseif h.state then
    drop_entries(h, RECORD .. h.id)
  end
  put_entry(h, h.id, deadline, int(amount))
end

-- end_hold removes the hold of h.id or its record, and returns the amount that it still held.
local function end_hold(h)
  drop_entries(h, h.id, RECORD .. h.id)
  return h.state == 'held' and h.amount or 0
end

-- settle_hold is end_hold, but leaves the record of a settlement.
local function settle_hold(h, actual, retention)
  local held = end_hold(h)
  put_entry(h, RECORD .. h.id, RECORD_SCORE + h.now + retention, 'settled ' .. int(actual))
  return held
end

-- settlement_of decides a settlement: a positive outcome is to be charged.
local function settlement_of(h, actual)
  if h.state == 'held' then
    return settlement.charged
  elseif h.state == 'settled' then
    return h.amount == actual and settlement.repeated or settlement.conflict
  elseif h.state == 'expired' then
    return settlement.late
  end
  return settlement.unknown
end
