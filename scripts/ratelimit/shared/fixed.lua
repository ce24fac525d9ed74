-- Fixed window: a count and the moment its window ends. From the first call, or aligned to multiples of the window.
-- The field span is the time from the first call to that end. A rule with a shorter window counts within the longer one, so
-- that neither resets the other: the field named after its length has the moment it began, and the count then.
-- include: shared/args.lua shared/expiry.lua ratelimit/shared/reply.lua

local fixed = {}

-- parse returns {limit, window in ms, aligned 0|1} or an error.
function fixed.parse(limit, window, aligned)
  local p = {whole(limit, 1, MAX_LIMIT), whole(window, 1, MAX_MS), whole(aligned or 0, 0, 1)}
  local bad = needs_limit(p[1], 'limit') or needs_ms(p[2], 'window') or needs(p[3], 'aligned must be 0 or 1')
  return p, bad
end

local function window_end(p, first)
  return p[3] == 1 and (math.floor(first / p[2]) + 1) * p[2] or first + p[2]
end

-- fixed_window returns the rule's count and the end (ms) of its window, nil if none is open. The third value is the stored
-- window, if that is open.
local function fixed_window(key, p, now)
  local state = redis.call('HMGET', key, 'count', 'ends', 'span')
  local count, ends, span = tonumber(state[1]), tonumber(state[2]), tonumber(state[3])
  if not (count and ends and now < ends) then
    return 0
  end
  local stored = {count = count, ends = ends, first = span and ends - span}
  if span and window_end(p, stored.first) >= ends then
    return count, ends, stored
  end
  local first, base = string.match(redis.call('HGET', key, int(p[2])) or '', '(%d+) (%d+)')
  first = tonumber(first)
  if not first and (ends_with(p[2], ends - now) or not span and ends - now <= p[2]) then
    return count, ends, stored
  end
  stored.longer = true
  if not first or span and first < stored.first then
    first, base = stored.first, 0
  end
  if first and now < window_end(p, first) then
    return math.max(0, count - base), math.min(ends, window_end(p, first)), stored
  end
  return 0, nil, stored
end

-- check evaluates a call of that cost at now_us: the reply and, if there is something to write, a function that writes
-- it and a stamp by which refund finds it again.
function fixed.check(key, p, cost, now_us)
  local now, limit = math.floor(now_us / 1000), p[1]
  local count, open, stored = fixed_window(key, p, now)
  local reset = open and open - now or 0
  if count + cost > limit then
    return limit_reply(limit, limit - count, cost > limit and -1 or reset, reset)
  elseif cost == 0 then
    return limit_reply(limit, limit - count, nil, reset)
  end
  if stored and stored.longer then
    return limit_reply(limit, limit - count - cost, nil, (open or math.min(stored.ends, window_end(p, now))) - now), function()
      if not open then redis.call('HSET', key, int(p[2]), int(now) .. ' ' .. int(stored.count)) end
      redis.call('HSET', key, 'count', int(stored.count + cost))
    end, stored.ends
  end
  local first = not stored and now or stored.first
  local ends = math.max(first and window_end(p, first) or 0, open or 0)
  return limit_reply(limit, limit - count - cost, nil, ends - now), function()
    if ends == open then
      redis.call('HSET', key, 'count', int(count + cost))
    else
      redis.call('HSET', key, 'count', int(count + cost), 'ends', int(ends), 'span', int(ends - first))
      redis.call('PEXPIREAT', key, int(ends))
    end
  end, ends
end

-- refund gives cost back if the window it was taken from is still open.
function fixed.refund(key, p, cost, stamp, now_us)
  local _, _, stored = fixed_window(key, p, math.floor(now_us / 1000))
  if stored and (stamp == stored.ends or stored.first and stamp > stored.first and stamp < stored.ends) then
    redis.call('HSET', key, 'count', int(math.max(0, stored.count - cost)))
  end
end
