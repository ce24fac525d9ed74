#!lua name=venue
-- Three things that usually need a worker process. Run the tests with: evald test examples/triggers

local HOLD_MS = 10 * 60 * 1000

-- 1. A seat is held for ten minutes. Unless it is paid for, it then goes to the next customer on its waiting list.
local lapse

local function hold(seat, waiting, customer)
  redis.call('HSET', seat, 'customer', customer, 'state', 'held')
  lapse.after(seat, HOLD_MS, waiting)
end

lapse = redis.register_timer{name = 'hold_lapsed', callback = function(e)
  local waiting = e.args[1]
  local customer = redis.call('LPOP', waiting)
  if customer then hold(e.key, waiting, customer) else redis.call('DEL', e.key) end
end}

-- FCALL seat_request 2 seat waiting-list customer
redis.register_function('seat_request', function(keys, args)
  local seat, waiting, customer = keys[1], keys[2], args[1]
  local holder, state = unpack(redis.call('HMGET', seat, 'customer', 'state'))
  if not holder then
    hold(seat, waiting, customer)
    return 'held'
  end
  if holder == customer or state == 'sold' then return state end
  if not redis.call('LPOS', waiting, customer) then redis.call('RPUSH', waiting, customer) end
  return 'waiting'
end)

-- FCALL seat_pay 2 seat waiting-list customer
redis.register_function('seat_pay', function(keys, args)
  if redis.call('HGET', keys[1], 'customer') ~= args[1] then return redis.error_reply('NOTHELD you do not hold this seat') end
  redis.call('HSET', keys[1], 'state', 'sold')
  redis.call('DEL', keys[2])
  lapse.cancel(keys[1])
  return 'sold'
end)

-- 2. A login session that expires leaves an audit entry, with what it held.
-- session:{ann}:1 goes to audit:{ann}. The common hash tag keeps both on one shard.
redis.register_trigger{name = 'session_expired', prefix = 'session:{', on = {'expire'}, callback = function(e)
  local audit = 'audit:' .. e.key:match('{.-}')
  redis.call('XADD', audit, 'MAXLEN', '~', 1000, '*', 'session', e.key, 'device', e:old('device') or 'unknown')
end}

-- 3. Each Monday at 00:00 UTC, the leaderboard becomes last week's.
redis.register_cron{name = 'weekly_rollover', schedule = '0 0 * * MON', key = '{board}', callback = function(e)
  redis.call('DEL', e.key .. ':last')
  if redis.call('EXISTS', e.key) == 1 then redis.call('RENAME', e.key, e.key .. ':last') end
end}
