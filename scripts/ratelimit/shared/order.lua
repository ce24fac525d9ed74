-- The record of a checkout, whose hold has the order's id. An unfinished one is kept for as long as its hold is known. Its fields are:
--   state          'started' or 'done'
--   print, amount  what the order is for
--   token, lease   the attempt that is working, and the moment at which another may start
--   status, body   the response, once it is done
--   aborted        in its note, the last attempts that gave up. Their first calls may still be on their way, and must not start them
-- include: shared/args.lua shared/protect.lua ratelimit/shared/balance.lua

local function read_order(key)
  local state, print, amount, token, lease, status, body, aborted =
    unpack(redis.call('HMGET', key, 'state', 'print', 'amount', 'token', 'lease', 'status', 'body', 'aborted'))
  return {key = key, state = state, print = print, amount = tonumber(amount), token = token, lease = tonumber(lease), status = status,
    body = body, aborted = note_of(aborted)}
end

local function has_aborted(order, token)
  return #without_holder(order.aborted, holder_of(token)) < #order.aborted
end

-- price_of returns what a call for the order holds or charges, or nil if it is for another order. If a fingerprint shows that it is the
-- same, the first price stands: prices can change before a retry.
local function price_of(order, print, amount)
  if not order.state then
    return amount
  end
  return order.print == print and (print ~= '' or order.amount == amount) and order.amount or nil
end

local function store_order(order, ttl, ...)
  redis.call('HSET', order.key, ...)
  redis.call('PEXPIRE', order.key, int(ttl))
  protect(order.key)
end

-- parse_order_times returns an attempt's lease, and for how long from now its funds are held; or nil, nil and an error reply.
local function parse_order_times(lease, hold)
  lease, hold = whole(lease, 1, MAX_MS), whole(hold, 1, MAX_MS)
  local bad = needs_ms(lease, 'lease') or needs_ms(hold, 'hold')
  if bad then
    return nil, nil, bad
  end
  return lease, lease + hold
end
