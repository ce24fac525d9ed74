-- Token bucket: `refill` tokens every interval, up to the capacity. A bucket that is not stored is full.
-- The note of the field refilled has the rule that wrote last. If another rule wrote before it, the note continues with that rule,
-- its used tokens and its last refill, so that two rules that alternate each keep their count.
-- include: shared/args.lua shared/note.lua ratelimit/shared/reply.lua

local token_bucket = {}

function token_bucket.parse(capacity, refill, interval)
  local p = {whole(capacity, 1, MAX_LIMIT), whole(refill, 1, MAX_LIMIT), whole(interval, 1, MAX_MS)}
  local bad = needs_limit(p[1], 'capacity') or needs_limit(p[2], 'refill') or needs_ms(p[3], 'interval')
    or needs(math.ceil(p[1] / p[2]) * p[3] <= MAX_MS, 'the bucket would take more than ten years to fill')
  return p, bad
end

-- refilled returns what a bucket that held tokens at the refill `at` holds now, and the moment (ms) of its last refill.
local function refilled(p, tokens, at, now)
  local refills = math.max(0, math.floor((now - at) / p[3]))
  tokens, at = math.min(p[1], tokens + refills * p[2]), at + refills * p[3]
  return tokens, tokens == p[1] and math.max(now, at) or at
end

local function same_bucket(a, b)
  return a[1] == b[1] and a[2] == b[2] and a[3] == b[3]
end

-- bucket_state returns the tokens and the moment (ms) of the last refill, as of now. For bucket_store it sets p.had to those
-- tokens, and p.other to the other rule in use, with its tokens and last refill.
local function bucket_state(key, p, now)
  local state = redis.call('HMGET', key, 'tokens', 'refilled')
  local tokens, at, n = tonumber(state[1]), tonumber(state[2]), note_of(state[2])
  p.other = nil
  if not tokens or not at then
    tokens, at = p[1], now
  elseif n[3] then
    local second = n[8] and {n[4], n[5], n[6], n[4] - n[7], n[8]}
    if same_bucket(p, n) then
      p.other = second
    else
      p.other = {n[1], n[2], n[3], tokens, at}
      if second and same_bucket(p, second) then
        tokens, at = second[4], second[5]
      else -- a new rule takes over what was used
        tokens = math.max(p[1] - (n[1] - tokens), math.min(0, tokens))
      end
    end
  end
  p.had, at = refilled(p, tokens, at, now)
  return p.had, at
end

-- bucket_until returns the moment (ms) the bucket holds `tokens`, given its state; never before now.
local function bucket_until(p, have, at, tokens, now)
  if have >= tokens then
    return now
  end
  return at + math.ceil((tokens - have) / p[2]) * p[3]
end

-- bucket_store writes the state, and charges the other rule the same. Full buckets need not be kept.
local function bucket_store(key, p, tokens, at, now)
  local full, o, noted = bucket_until(p, tokens, at, p[1], now), p.other, nil
  if o then
    local left, since = refilled(o, o[4], o[5], now)
    left = math.min(o[1], math.max(left + tokens - p.had, math.min(0, left, tokens)))
    full = math.max(full, bucket_until(o, left, since, o[1], now))
    noted = with_note(at, p[1], p[2], p[3], o[1], o[2], o[3], o[1] - left, since)
  end
  if full <= now then
    redis.call('DEL', key)
  else
    redis.call('HSET', key, 'tokens', int(tokens), 'refilled', noted or with_note(at, p[1], p[2], p[3]))
    redis.call('PEXPIREAT', key, int(math.min(full, now + 2 * MAX_MS)))
  end
end

function token_bucket.check(key, p, cost, now_us)
  local capacity, now = p[1], math.floor(now_us / 1000)
  local tokens, at = bucket_state(key, p, now)
  if tokens < cost then
    local retry = cost > capacity and -1 or bucket_until(p, tokens, at, cost, now) - now
    return limit_reply(capacity, tokens, retry, bucket_until(p, tokens, at, capacity, now) - now)
  end
  local left = tokens - cost
  local reply = limit_reply(capacity, left, nil, bucket_until(p, left, at, capacity, now) - now)
  if cost == 0 then
    return reply
  end
  return reply, function() bucket_store(key, p, left, at, now) end, now
end

function token_bucket.refund(key, p, cost, _, now_us)
  local now = math.floor(now_us / 1000)
  local tokens, at = bucket_state(key, p, now)
  bucket_store(key, p, math.min(p[1], tokens + cost), at, now)
end
