test('a stale version changes nothing', function()
  expect(redis.call('EXHASH.SET', 'h', 'f', 'a', 'VERSION', 1)).fails('STALE')
  expect(redis.call('EXISTS', 'h')).equals(0)
  expect(redis.call('EXHASH.SET', 'h', 'f', 'a', 'VERSION', 0)).equals(1)
  expect(redis.call('EXHASH.SET', 'h', 'f', 'b', 'VERSION', 1)).equals(2)
  expect(redis.call('EXHASH.SET', 'h', 'f', 'c', 'VERSION', 1)).fails('STALE the field has version 2')
  expect(redis.call('EXHASH.GET', 'h', 'f')).equals({'b', 2, -1})
end)

test('a write keeps or clears the expiry', function()
  expect(redis.call('EXHASH.SET', 'h', 'f', 'a', 'PX', 0)).fails('invalid expire time')
  redis.call('EXHASH.SET', 'h', 'kept', 'a', 'PX', 100)
  redis.call('EXHASH.SET', 'h', 'cleared', 'a', 'PX', 100)
  redis.call('EXHASH.SET', 'h', 'kept', 'b', 'KEEPTTL')
  redis.call('EXHASH.SET', 'h', 'cleared', 'b')
  clock.advance(99)
  expect(redis.call('EXHASH.GET', 'h', 'kept')).equals({'b', 2, 1})
  clock.advance(1)
  expect(redis.call('EXHASH.GET', 'h', 'kept')).equals(nil)
  expect(redis.call('EXHASH.LEN', 'h')).equals(1)
  expect(redis.call('EXHASH.DEL', 'h', 'kept', 'cleared')).equals(1)
  expect(redis.call('EXISTS', 'h')).equals(0)
end)

test('fields expire unread, also in copies and under a new name', function()
  for i = 1, 150 do redis.call('EXHASH.SET', 'h', i, 'v', 'PX', 100) end
  redis.call('EXHASH.SET', 'h', 'last', 'v', 'PX', 200)
  redis.call('COPY', 'h', 'copied')
  redis.call('RESTORE', 'restored', 0, redis.call('DUMP', 'h'))
  redis.call('RENAME', 'h', 'renamed')
  clock.advance(199)
  expect(redis.call('DBSIZE')).equals(3)
  clock.advance(1)
  expect(redis.call('DBSIZE')).equals(0)
  expect(redis.call('INFO', 'modules')).matches('counters_exhash:expired_fields=45%d')
end)

test('a scan finds the matching fields', function()
  for i = 1, 30 do redis.call('EXHASH.SET', 'h', 'f' .. i, i) end
  local cursor, found = 0, {}
  repeat
    local page = redis.call('EXHASH.SCAN', 'h', cursor, 'MATCH', 'f?0', 'COUNT', 4)
    cursor = page[1]
    for i = 1, #page[2], 2 do found[page[2][i]] = page[2][i + 1] end
  until cursor == 0
  expect(found).equals({f10 = '10', f20 = '20', f30 = '30'})
end)
