-- Every test begins with an empty server.

local function take(person)
  return redis.fcall('NAME_take', {'stock', 'receipt:' .. person}, 60000)
end

test('taking an item decrements the stock', function()
  redis.call('SET', 'stock', 2)
  expect(take('ann')).equals(1)
  expect(take('bob')).equals(0)
end)

test('a user cannot take two within the TTL', function()
  redis.call('SET', 'stock', 2)
  expect(take('ann')).equals(1)
  expect(take('ann')).fails('TWICE')
  clock.advance(60000)
  expect(take('ann')).equals(0)
end)

test('an empty stock stays empty', function()
  expect(take('ann')).fails('EMPTY')
  expect(redis.call('GET', 'stock')).equals(nil)
end)
