-- A session is a hash: the caller's fields, and some of its own that start with "_":
--   _c created (ms), _a absolute deadline (ms), _i idle time (ms), _v version, _m its member in the index,
--   _r the id it had before a rotation, _f:name a flash value, _k 1 if sess_touch chose its idle time,
--   _t its last use (ms) if the deadline cut the idle time short.
-- An alias left by a rotation has only _to, the new id. One left by a login has the id "-", which no session has.
-- The index of a user is a sorted set of "created:sid" to the moment the session expires. A session that is not in the
-- index it is looked up with is dead: that is how one call ends sessions whose keys it does not name.
-- include: shared/args.lua shared/clock.lua shared/expiry.lua

local CREATED = 14 -- length of the time and the colon in a member of the index

local function index_member(created, sid)
  return string.format('%013.0f:', created) .. sid
end

local function sid_of(member)
  return string.sub(member, CREATED + 1)
end

-- created_of returns nil for a text that is no member of an index.
local function created_of(member)
  return string.find(member, ':', 1, true) == CREATED and tonumber(string.sub(member, 1, CREATED - 1)) or nil
end

-- add_sessions appends the id, expiry and creation of up to n sessions from offset on, latest expiry first.
local function add_sessions(reply, idx, offset, n)
  local rows = n > 0 and redis.call('ZREVRANGE', idx, int(offset), int(offset + n - 1), 'WITHSCORES') or {}
  for i = 1, #rows, 2 do
    local at = #reply
    reply[at + 1], reply[at + 2], reply[at + 3] = sid_of(rows[i]), tonumber(rows[i + 1]), created_of(rows[i]) or 0
  end
  return reply
end

-- open_session reads a session's own fields: a table, or nil if it is not there or has expired.
local function open_session(sess, idx, now)
  local f = redis.call('HMGET', sess, '_c', '_a', '_i', '_v', '_m')
  local expires = idx and redis.call('ZSCORE', idx, f[5] or '')
  if not f[1] then
    return nil
  end
  if not idx then
    expires = redis.call('PEXPIRETIME', sess)
  end
  if not expires or tonumber(expires) <= now or tonumber(f[2]) <= now then
    return nil
  end
  return {created = tonumber(f[1]), deadline = tonumber(f[2]), idle = tonumber(f[3]), version = tonumber(f[4]),
    member = f[5], expires = tonumber(expires)}
end

-- touch_session starts the idle time anew, within the absolute deadline, and returns the new expiry.
local function touch_session(sess, idx, s, now)
  local expires = math.min(now + s.idle, s.deadline)
  if expires < now + s.idle then
    redis.call('HSET', sess, '_t', int(now))
  end
  redis.call('PEXPIREAT', sess, int(expires))
  if idx then
    redis.call('ZADD', idx, int(expires), s.member)
    outlive(idx, expires)
  end
  return expires
end

-- prune_index drops up to 1000 entries of sessions that have expired.
local function prune_index(idx, now)
  local gone = redis.call('ZRANGEBYSCORE', idx, '-inf', int(now), 'LIMIT', 0, MAX_BATCH)
  if #gone > 0 then
    redis.call('ZREM', idx, unpack(gone))
  end
end

-- needs_fields checks names of the caller's fields: args[from], args[from + step] ... args[to].
local function needs_fields(args, from, to, step)
  for i = from, to, step do
    local bad = needs(args[i] ~= '' and string.sub(args[i], 1, 1) ~= '_', 'a field must not be empty or start with _')
    if bad then return bad end
  end
end

local function needs_grace(n)
  return needs(n, 'grace must be a whole number of milliseconds from 0 to 315360000000')
end

-- end_session deletes a session. For grace ms its id is an alias of no session.
local function end_session(sess, idx, grace)
  local member = redis.call('HGET', sess, '_m')
  if member then
    redis.call('ZREM', idx, member)
  end
  redis.call('DEL', sess)
  if grace > 0 then
    redis.call('HSET', sess, '_to', '-')
    redis.call('PEXPIRE', sess, int(grace))
  end
end

-- session_reply is the reply of sess_get for the session s, which may be nil.
local function session_reply(sess, idx, s, touch, now)
  if not s then
    local to = redis.call('HGET', sess, '_to')
    return to and {0, 0, 0, 0, '_to', to} or false
  end
  local all, expires = redis.call('HGETALL', sess), s.expires
  if touch == 1 then
    expires = touch_session(sess, idx, s, now)
  end
  local reply, n = {s.version, expires - now, s.idle, s.deadline - now}, 4
  for i = 1, #all, 2 do
    if string.sub(all[i], 1, 1) ~= '_' then
      reply[n + 1], reply[n + 2] = all[i], all[i + 1]
      n = n + 2
    end
  end
  return reply
end
