-- The body of sess_create and sess_replace.
-- include: session/shared/session.lua

-- create_session starts a session whose fields begin at args[first]. It ends the session keys[3], if there is such a key.
local function create_session(keys, args, first, grace)
  local sess, idx, old, sid = keys[1], keys[2], keys[3], args[1]
  local idle, abs = whole(args[2], 1, MAX_MS), whole(args[3], 1, MAX_MS)
  local max, policy = whole(args[4], 0, MAX_BATCH), args[5]
  local bad = needs_text(sid, 'sid') or needs_ms(idle, 'idle') or needs_ms(abs, 'abs')
    or needs(max, 'max must be a whole number from 0 to 1000')
    or needs(policy == 'oldest' or policy == 'lru' or policy == 'reject', 'policy must be oldest, lru or reject')
    or needs((#args - first) % 2 == 1 and #args < first + 2 * MAX_BATCH, 'fields: up to 1000 of field value')
    or needs_fields(args, first, #args, 2)
  if bad then return bad end

  local now = now_ms()
  local there = open_session(sess, idx, now)
  if there and there.version == 1 and sid_of(there.member) == sid then
    return {1, 1, there.expires}
  elseif redis.call('EXISTS', sess) == 1 then
    return {-1, 0, 0}
  end
  local reply = {1, 1, 0}
  local live = redis.call('ZCOUNT', idx, '(' .. int(now), '+inf')
  if old and open_session(old, idx, now) then
    live = live - 1
  end
  local full = max > 0 and live >= max
  if full and policy == 'reject' then
    return {0, 0, 0}
  end
  if old then
    end_session(old, idx, grace)
  end
  if full then
    local victims = redis.call('ZRANGEBYSCORE', idx, '(' .. int(now), '+inf', 'LIMIT', 0, MAX_BATCH)
    if policy == 'oldest' then
      table.sort(victims) -- a member starts with the time the session was created
    end
    for i = 1, math.min(live - max + 1, #victims) do
      redis.call('ZREM', idx, victims[i])
      reply[i + 3] = sid_of(victims[i])
    end
  end
  prune_index(idx, now)
  local s = {idle = idle, deadline = now + abs, member = index_member(now, sid)}
  redis.call('HSET', sess, '_c', int(now), '_a', int(s.deadline), '_i', int(idle), '_v', 1, '_m', s.member, unpack(args, first))
  reply[3] = touch_session(sess, idx, s, now)
  return reply
end
