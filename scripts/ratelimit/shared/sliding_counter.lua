-- Sliding counter: the count of this window and of the one before, which counts less the further this one has come.
-- A counter also has its window and the moment (at) of its rule's last call. While two windows alternate, the field other
-- has a second counter, and every call is charged to both.
-- include: shared/args.lua ratelimit/shared/reply.lua

local sliding_counter = {}

function sliding_counter.parse(limit, window)
  local p = {whole(limit, 1, MAX_LIMIT), whole(window, 1, MAX_MS)}
  local bad = needs_limit(p[1], 'limit') or needs_ms(p[2], 'window')
    or needs(p[1] * p[2] <= MAX_PRODUCT, 'limit * window must not exceed 2^50')
  return p, bad
end

-- roll moves a counter to the window of now.
local function roll(c, now)
  local start = now - now % c.w
  if c.start < start or c.start - start > c.w then -- up to one window ahead: the clock went back
    c.start, c.curr, c.prev = start, 0, c.start == start - c.w and c.curr or 0
  end
  return c
end

local function counter_fields(key)
  return redis.call('HMGET', key, 'start', 'curr', 'prev', 'window', 'at', 'other')
end

-- stored_counters returns up to two counters from the fields s.
local function stored_counters(key, s, w)
  local c = {start = tonumber(s[1]), curr = tonumber(s[2]) or 0, prev = tonumber(s[3]) or 0, w = tonumber(s[4])}
  if not c.start then return end
  c.at = tonumber(s[5]) or c.start
  if not s[6] then c.at = math.max(c.at, c.start) end -- earlier releases leave it as it is
  if not c.w then -- earlier releases store no window, but their keys expire after two
    c.w = whole((redis.call('PEXPIRETIME', key) - c.start) / 2, 1, MAX_MS)
    if not c.w or c.start % c.w ~= 0 then c.w = w end
  end
  if not s[6] then return c end
  local start, curr, prev, window, at = string.match(s[6], '(%d+) (%d+) (%d+) (%d+) (%d+)')
  return c, {start = tonumber(start), curr = tonumber(curr), prev = tonumber(prev), w = tonumber(window), at = tonumber(at)}
end

-- counter_state returns the rule's counter as of now, the list of the counters to store, and whether a second is to be deleted.
local function counter_state(key, s, p, now)
  local w = p[2]
  local a, b = stored_counters(key, s, w)
  local own = a and a.w == w and a or b and b.w == w and b
  local other = a
  if own == a or not own and b and b.at > a.at then other = b end
  if not own then
    own = {start = 0, curr = 0, prev = 0, w = w}
    if other then -- a new window takes over what counts now, as if it came with the last call
      roll(other, now)
      local count = other.curr + math.floor(other.prev * (other.w - math.max(0, now - other.start)) / other.w)
      own.start, own.curr = other.at - other.at % w, math.min(count, p[1])
    end
  end
  roll(own, now)
  if not other or now >= other.at - other.at % other.w + 2 * other.w then
    return own, {own}, b
  end
  roll(other, now)
  return own, own == a and {own, other} or {other, own}
end

local function store_counters(key, list, had_two)
  local a, b = list[1], list[2]
  redis.call('HSET', key, 'start', int(a.start), 'curr', int(a.curr), 'prev', int(a.prev), 'window', int(a.w), 'at', int(a.at))
  if b then
    redis.call('HSET', key, 'other', string.format('%.0f %.0f %.0f %.0f %.0f', b.start, b.curr, b.prev, b.w, b.at))
  elseif had_two then
    redis.call('HDEL', key, 'other')
  end
  redis.call('PEXPIREAT', key, int(math.max(a.start + 2 * a.w, b and b.start + 2 * b.w or 0)))
end

function sliding_counter.check(key, p, cost, now_us)
  local limit, w, now = p[1], p[2], math.floor(now_us / 1000)
  local s = counter_fields(key)
  local start, curr, prev, own, list, had_two = tonumber(s[1]), tonumber(s[2]), tonumber(s[3])
  if start ~= now - now % w or tonumber(s[4]) ~= w or s[6] then -- else the usual case: one counter, in its window
    own, list, had_two = counter_state(key, s, p, now)
    start, curr, prev = own.start, own.curr, own.prev
  end
  local e = math.max(0, now - start)
  local weighted = prev * (w - e) + curr * w -- counts times w: whole numbers have no rounding to exploit
  local reset = curr > 0 and 2 * w - e or prev > 0 and w - e or 0
  local remaining = math.floor((limit * w - weighted) / w)
  if weighted + cost * w > limit * w then
    local retry
    if cost > limit then
      retry = -1
    elseif curr + cost <= limit then
      retry = math.ceil((prev * w - (limit - curr - cost) * w) / prev) - e
    else
      retry = w - e + math.max(0, math.ceil((curr * w - (limit - cost) * w) / curr))
    end
    return limit_reply(limit, remaining, retry, reset)
  end
  if cost == 0 then
    return limit_reply(limit, remaining, nil, reset)
  end
  return limit_reply(limit, remaining - cost, nil, 2 * w - e), function()
    if not own then return redis.call('HSET', key, 'curr', int(curr + cost), 'at', int(now)) end
    own.at = now
    for i = 1, #list do
      list[i].curr = list[i].curr + cost
    end
    store_counters(key, list, had_two)
  end, start
end

function sliding_counter.refund(key, p, cost, stamp, now_us)
  local now = math.floor(now_us / 1000)
  local own, list, had_two = counter_state(key, counter_fields(key), p, now)
  if stamp ~= own.start and stamp ~= own.start - own.w then return end
  own.at = own.at or now
  for _, c in ipairs(list) do
    local field = stamp >= c.start and 'curr' or stamp >= c.start - c.w and 'prev'
    if field then c[field] = math.max(0, c[field] - cost) end
  end
  store_counters(key, list, had_two)
end
