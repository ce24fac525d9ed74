-- Holds on a budget or a balance, and the records that make a settlement count once. The keys are a sorted set of deadlines and a
-- hash of amounts.
--
-- A hold that expires or is settled leaves a record. A settlement is charged if it finds a hold or the record of an expired one, so
-- that a repeat is never charged, however late it comes. Records share the keys of the holds, because callers of 0.7.0 pass no others.
-- They have names, scores and values that the functions of 0.7.0 pass over.
--
-- Several attempts at the same work can share a hold, as after a double click. Each names itself with a token, and the note of the
-- hold's amount lists these holders. So an attempt that fails withdraws only itself, and one that succeeds can always be charged.
-- include: shared/args.lua shared/note.lua

local RECORD = '\0record\0' -- with the id, a record's name. Its value is the state and the amount
local RECORD_SCORE = 1000000000000000 -- plus the moment at which it is forgotten, a record's score
local EXPIRED_RETENTION = 2592000000 -- 30 days
local SWEEP = 100 -- expired holds, and old records, that a call removes in passing

local MAX_HOLDERS = 16 -- further attempts count as ANONYMOUS
local ANONYMOUS = 0 -- the holder that stands for calls without a token, and the only one of a hold without a note
local LAPSED = 1 -- the holder that stands for those of an earlier hold of the id, which may still settle

local settlement = {charged = 1, late = 2, repeated = 0, unknown = -1, conflict = -2}

local function needs_hold_id(id)
  return needs_text(id, 'id') or needs(string.sub(id, 1, #RECORD) ~= RECORD, 'id must not begin with \\0record\\0')
end

local function needs_token(token)
  return token and needs_text(token, 'token')
end

-- holder_of returns the number that stands for a token in a note.
local function holder_of(token)
  return token and tonumber(string.sub(redis.sha1hex(token), 1, 12), 16) + LAPSED + 1 or ANONYMOUS
end

local function without_holder(holders, holder)
  local others = {}
  for _, other in ipairs(holders) do
    if other ~= holder then
      others[#others + 1] = other
    end
  end
  return others
end

-- parse_record returns the state, the amount and the score of the record with that name and value, unless it is forgotten.
local function parse_record(h, name, value)
  local score = value and tonumber(redis.call('ZSCORE', h.holds, name))
  if score and score > RECORD_SCORE + h.now then
    local state, amount = string.match(value, '^(%a+) (%d+)$')
    return state, tonumber(amount), score
  end
end

-- read_holds writes nothing, and fails on keys of another type. Its result has:
--   due       up to limit expired holds, and that of id if it has expired; each {id, deadline, amount}
--   state     of id: 'held', 'expired', 'cancelled' (but an attempt may still settle), 'settled', or nil if it is unknown
--   amount    that id holds or held, or that it was charged
--   deadline  of id's hold
--   holders   of id's hold, while it is held
--   score     of id's record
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
    h.state, h.holders = 'held', note_of(stored[1])
    h.holders[1] = h.holders[1] or ANONYMOUS
  elseif h.deadline then
    h.state = h.deadline + EXPIRED_RETENTION > now and 'expired' or nil
    if not listed then
      h.due[#h.due + 1] = {id = id, deadline = h.deadline, amount = h.amount}
    end
  else
    h.state, h.amount, h.score = parse_record(h, RECORD .. id, stored[2])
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

local function store_hold(h, amount, deadline, holders)
  local plain = #holders == 1 and holders[1] == ANONYMOUS
  put_entry(h, h.id, deadline, plain and int(amount) or with_note(amount, unpack(holders)))
end

-- put_hold makes or extends the hold of h.id, and never shortens one. Only an extension has no holder.
local function put_hold(h, amount, duration, holder)
  local deadline, holders = h.now + duration, {}
  if h.state == 'held' then
    amount, deadline, holders = h.amount, math.max(deadline, h.deadline), h.holders
  elseif h.state then
    drop_entries(h, RECORD .. h.id)
    holders[1] = h.state ~= 'settled' and LAPSED or nil
  end
  if holder and #without_holder(holders, holder) == #holders then
    holder = #holders < MAX_HOLDERS and holder or ANONYMOUS
    holders = without_holder(holders, holder)
    holders[#holders + 1] = holder
  end
  store_hold(h, amount, deadline, holders)
end

-- end_hold removes the hold of h.id or its record, and returns the amount that it still held.
local function end_hold(h)
  drop_entries(h, h.id, RECORD .. h.id)
  return h.state == 'held' and h.amount or 0
end

-- record_hold is end_hold, but leaves a record.
local function record_hold(h, state, amount, retention)
  local held = end_hold(h)
  put_entry(h, RECORD .. h.id, RECORD_SCORE + h.now + retention, state .. ' ' .. int(amount))
  return held
end

-- cancel_hold sweeps, and cancels the hold of h.id: with a token for that attempt. Without one it does so for the anonymous holder, or
-- if there is none for all. It returns the amount that this has freed, or nil if it has written nothing.
local function cancel_hold(h, token)
  local others = h.state == 'held' and without_holder(h.holders, holder_of(token))
  local listed = others and #others < #h.holders
  if token and not listed or not others and h.state ~= 'expired' then
    return nil
  end
  sweep_holds(h)
  if others and #others == 0 then
    return end_hold(h)
  elseif not listed or #others == 1 and others[1] == LAPSED then
    return record_hold(h, token and 'expired' or 'cancelled', h.amount, EXPIRED_RETENTION)
  end
  store_hold(h, h.amount, h.deadline, others)
  return 0
end

-- settlement_of decides a settlement: a positive outcome is to be charged.
local function settlement_of(h, actual, token)
  if h.state == 'held' then
    return settlement.charged
  elseif h.state == 'settled' then
    return h.amount == actual and settlement.repeated or settlement.conflict
  elseif h.state == 'expired' or h.state == 'cancelled' and token then
    return settlement.late
  end
  return settlement.unknown
end
