#!lua name=ledger
-- Every callback keeps books, so that a lost or repeated effect shows.

local function expect(ok, fault)
  if not ok then redis.call('SADD', 'l:faults', fault) end
end

local tick = redis.register_timer{name = 'ledger_tick', retries = 0, callback = function(e)
  local now = redis.call('TIME')
  expect(now[1] * 1000 + now[2] / 1000 >= e.due, 'a timer ran early')
  redis.call('HINCRBY', 'l:outcomes', e.args[1], 1)
  if e.args[2] == 'doomed' then error('doomed') end
end}

local function index(e)
  local old, new = e:old('state'), e:new('state')
  expect(old == redis.call('HGET', 'l:shadow', e.key), 'an old value is not the previous new one')
  expect(redis.pcall('SET', 'outside', 1).err, 'a callback exceeded the permissions of its owner')
  if new then redis.call('HSET', 'l:shadow', e.key, new) else redis.call('HDEL', 'l:shadow', e.key) end
  redis.call('INCRBY', 'l:count', (new and 1 or 0) - (old and 1 or 0))
  if new == 'bad' then
    tick.after('l:refused', 0, 'refused')
    return redis.error_reply('BAD state')
  end
end
redis.register_trigger{name = 'ledger_index', prefix = 'l:item:', callback = index}

redis.register_consumer{name = 'ledger_sum', prefix = 'l:stream', callback = function(e)
  expect(redis.call('INCR', 'l:applied') == tonumber(e.fields.n), 'a stream entry is lost, repeated or out of order')
end}

redis.register_cron{name = 'ledger_beat', every = 20, callback = function(e)
  local due = redis.call('SET', 'l:beat', e.due + 20 * (e.missed + 1), 'GET')
  expect(not due or tonumber(due) == e.due, 'a cron time is lost or repeated')
end}

-- Replaces the timer of a key by one with an id, a delay and a fate, or without arguments cancels it.
redis.register_function('ledger_arm', function(keys, args)
  if tick.due(keys[1]) then redis.call('HINCRBY', 'l:outcomes', redis.call('HGET', 'l:armed', keys[1]), 1) end
  if not args[1] then return tick.cancel(keys[1]) end
  redis.call('HSET', 'l:armed', keys[1], args[1])
  redis.call('HSET', 'l:outcomes', args[1], 0)
  tick.after(keys[1], args[2], args[1], args[3])
  if args[3] == 'undone' then redis.rollback('UNDONE on purpose') end
end)

redis.register_function('ledger_emit', function()
  return redis.call('XADD', 'l:stream', 'MAXLEN', 0, '*', 'n', redis.call('INCR', 'l:emitted'))
end)

-- Returns the faults. An item that expires during the call has its callback only afterwards, so it is compared next time.
redis.register_function('ledger_check', function(keys)
  for _, key in ipairs(keys) do
    local state = redis.call('HGET', key, 'state')
    expect(state ~= 'bad', 'a refused write was kept')
    if state == redis.call('HGET', 'l:shadow', key) then
      redis.call('SREM', 'l:suspects', key)
    else
      expect(not state and redis.call('SADD', 'l:suspects', key) == 1,
        'the index differs from the data: ' .. key .. ' is ' .. tostring(state))
    end
  end
  expect(tonumber(redis.call('GET', 'l:count') or 0) == redis.call('HLEN', 'l:shadow'), 'the counter is wrong')
  expect(redis.call('HEXISTS', 'l:outcomes', 'refused') == 0, 'a refused write has set a timer')
  return redis.call('SMEMBERS', 'l:faults')
end)

redis.register_trigger{name = 'ledger_acquit', prefix = 'l:item:', callback = function(e)
  redis.call('SREM', 'l:suspects', e.key)
end}
