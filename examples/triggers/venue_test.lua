local MINUTE = 60 * 1000

local function seat(action, customer)
  return redis.call('FCALL', 'seat_' .. action, 2, 'seat:{12A}', 'waiting:{12A}', customer)
end

test('an unpaid seat goes down the waiting list', function()
  expect(seat('request', 'ann')).equals('held')
  expect(seat('request', 'bob')).equals('waiting')
  expect(seat('request', 'cy')).equals('waiting')
  clock.advance(25 * MINUTE)
  expect(seat('pay', 'bob')).fails('NOTHELD')
  expect(seat('pay', 'cy')).equals('sold')
  clock.advance(60 * MINUTE)
  expect(seat('request', 'ann')).equals('sold')
end)

test('an expired session is audited, and a logout is not', function()
  redis.call('HSET', 'session:{ann}:1', 'device', 'phone')
  redis.call('HSET', 'session:{ann}:2', 'device', 'laptop')
  redis.call('PEXPIRE', 'session:{ann}:1', 30 * MINUTE)
  redis.call('DEL', 'session:{ann}:2')
  clock.advance(30 * MINUTE)
  local entries = redis.call('XRANGE', 'audit:{ann}', '-', '+')
  expect(#entries).equals(1)
  expect(entries[1][2]).equals({'session', 'session:{ann}:1', 'device', 'phone'})
end)

test('the leaderboard rolls over once a week', function()
  redis.call('ZADD', '{board}', 70, 'ann')
  clock.advance(7 * 24 * 60 * MINUTE)
  expect(redis.call('EXISTS', '{board}')).equals(0)
  expect(redis.call('ZSCORE', '{board}:last', 'ann')).equals('70')
end)
