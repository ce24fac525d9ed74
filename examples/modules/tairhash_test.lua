local function call(line)
  local words = {}
  for word in line:gmatch('%S+') do words[#words + 1] = word end
  return redis.call(unpack(words))
end

test('a stale version changes nothing', function()
  expect(call('EXHSET h f a VER 7')).equals(1)
  expect(call('EXHSET h f b VER 1')).equals(0)
  expect(redis.call('EXHSET', 'h', 'f', 'c', 'VER', 1)).fails('update version is stale')
  expect(redis.call('EXHSET', 'h', 'f', 'c', 'GT', 2)).fails('update version is stale')
  expect(redis.call('EXHMSETWITHOPTS', 'h', 'g', 'c', 0, 9, 'f', 'c', 1, 9)).fails('update version is stale')
  expect(call('EXHSET h f c NX')).equals(-1)
  expect(call('EXHGETALLWITHVER h')).equals({'f', 'b', 2})
  expect(call('EXHDELWITHVER h f 1')).equals(0)
  expect(call('EXHDELWITHVER h f 2')).equals(1)
  expect(call('EXISTS h')).equals(0)
end)

test('an increment stays within its bounds', function()
  expect(call('EXHINCRBY h n 5 MAX 5')).equals(5)
  expect(redis.call('EXHINCRBY', 'h', 'n', 1, 'MAX', 5)).fails('would overflow')
  expect(redis.call('EXHINCRBY', 'h', 'n', '9223372036854775807')).fails('would overflow')
  expect(call('EXHINCRBYFLOAT h n 0.1')).equals('5.1')
  expect(redis.call('EXHINCRBY', 'h', 'n', 1)).fails('not an integer')
  expect(call('EXHVER h n')).equals(2)
end)

test('a write keeps or clears the expiry', function()
  call('EXHSET h kept a PX 1600')
  call('EXHSET h cleared a PX 1600')
  call('EXHSET h kept b KEEPTTL')
  call('EXHSET h cleared b')
  expect({call('EXHTTL h kept'), call('EXHTTL h cleared'), call('EXHTTL h none'), call('EXHTTL none f')}).equals({2, -1, -3, -2})
  clock.advance(1599)
  expect(call('EXHPTTL h kept')).equals(1)
  clock.advance(1)
  expect(call('EXHGETALL h')).equals({'cleared', 'b'})
  expect(call('EXHLEN h')).equals(1)
end)

test('fields expire unread, also in copies and in what Redis would send', function()
  for i = 1, 250 do redis.call('EXHSET', 'h', i, 'v', 'PX', 100) end
  call('EXHSET h last v PX 200 ABS 9')
  call('COPY h copied')
  redis.call('RESTORE', 'restored', 0, redis.call('DUMP', 'h'), 'NOATTRIBUTES')
  call('RENAME h renamed')
  clock.advance(199)
  expect(call('DBSIZE')).equals(3)
  expect(call('EXHGETALLWITHVER restored')).equals({'last', 'v', 9})
  clock.advance(1)
  expect(call('DBSIZE')).equals(0)
  expect(call('INFO modules')).matches('counters_tairhash:expired_fields=75%d')
end)

test('a scan finds the matching fields', function()
  for i = 1, 30 do redis.call('EXHSET', 'h', 'f' .. i, i) end
  local cursor, found = '0', {}
  repeat
    local page = redis.call('EXHSCAN', 'h', cursor, 'MATCH', 'f?0', 'COUNT', 4)
    cursor = page[1]
    for i = 1, #page[2], 2 do found[page[2][i]] = page[2][i + 1] end
  until cursor == '0'
  expect(found).equals({f10 = '10', f20 = '20', f30 = '30'})
end)
