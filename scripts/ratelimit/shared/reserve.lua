-- Budgets: holds on a token bucket. The estimate is taken at once, the difference settled later. A hold that is not settled in time
-- goes back to the bucket.
-- include: shared/args.lua shared/protect.lua ratelimit/shared/holds.lua ratelimit/shared/token_bucket.lua

local BUDGET_RETENTION = 600000 -- of a settled id: 10 minutes
-- This field of costs has the moment by which every hold has expired and the bucket has refilled. A hold that is swept later gives
-- nothing back: its tokens would come a second time, to a bucket that rl_token_bucket may have emptied since.
local REFUNDS_END = '\0record\0'

-- open_budget returns the holds, with the bucket's rule p, its last refill `at`, and its tokens once the due holds are back.
local function open_budget(keys, id, p, now)
  local tokens, at = bucket_state(keys[1], p, now)
  local b = read_holds(keys, id, now, SWEEP)
  local refunds_end = #b.due > 0 and tonumber(redis.call('HGET', b.costs, REFUNDS_END)) or math.huge
  for _, hold in ipairs(b.due) do
    if now <= refunds_end or hold.deadline > refunds_end then -- the second is a hold that 0.7.0 has added since
      tokens = tokens + hold.amount
    end
  end
  b.bucket, b.p, b.tokens, b.at = keys[1], p, math.min(p[1], tokens), at
  return b
end

-- budget_full returns the moment (ms) the bucket is full.
local function budget_full(b)
  return bucket_until(b.p, b.tokens, b.at, b.p[1], b.now)
end

-- tokens_due returns the moment (ms) the bucket holds `need`, counting what the next 100 holds give back when they run out.
local function tokens_due(b, need)
  local tokens = b.tokens
  local due = bucket_until(b.p, tokens, b.at, need, b.now)
  local next = redis.call('ZRANGEBYSCORE', b.holds, '(' .. int(b.now), '(' .. int(due), 'WITHSCORES', 'LIMIT', 0, 100)
  for i = 1, #next, 2 do
    local ends = tonumber(next[i + 1])
    if ends >= due then
      break
    end
    tokens = tokens + (tonumber(redis.call('HGET', b.costs, next[i])) or 0)
    due = math.min(due, math.max(ends, bucket_until(b.p, tokens, b.at, need, b.now)))
  end
  return due
end

-- last_score returns the highest score from min to max, or nil.
local function last_score(key, min, max)
  return tonumber(redis.call('ZREVRANGEBYSCORE', key, max, min, 'WITHSCORES', 'LIMIT', 0, 1)[2])
end

-- store_budget adds tokens to the bucket, which may go into debt, and makes the holds' keys live as long as their last entry matters.
local function store_budget(b, tokens)
  b.tokens = math.min(b.p[1], b.tokens + tokens)
  bucket_store(b.bucket, b.p, b.tokens, b.at, b.now)
  local expiry = (last_score(b.holds, int(RECORD_SCORE), '+inf') or RECORD_SCORE) - RECORD_SCORE
  local deadline = last_score(b.holds, '-inf', '(' .. int(RECORD_SCORE))
  if deadline then
    local refunds_end = math.max(deadline, math.min(budget_full(b), b.now + 2 * MAX_MS))
    redis.call('HSET', b.costs, REFUNDS_END, int(refunds_end))
    expiry = math.max(expiry, refunds_end, deadline + EXPIRED_RETENTION)
  else
    redis.call('HDEL', b.costs, REFUNDS_END)
  end
  redis.call('PEXPIREAT', b.holds, int(expiry))
  redis.call('PEXPIREAT', b.costs, int(expiry))
  protect(b.bucket) -- without its holds a bucket would keep their estimates, and without the bucket they would be charged to a full one
  protect(b.holds)
  protect(b.costs)
end

-- reserve_tokens makes the hold of b.id, or extends it.
local function reserve_tokens(b, cost, duration, holder)
  sweep_holds(b)
  put_hold(b, cost, duration, holder)
  store_budget(b, b.state == 'held' and 0 or -cost)
end
