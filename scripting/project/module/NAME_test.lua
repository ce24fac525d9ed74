-- Every test begins with an empty server.

test('a full ring drops its oldest sample', function()
  redis.call('RING.CREATE', 'temps', 'SIZE', 2)
  expect(redis.call('RING.PUSH', 'temps', 19, 20.5, 21.5)).equals(2)
  expect(redis.call('RING.MEAN', 'temps')).equals('21')
  expect(redis.call('RING.BPOP', 'temps', 1)).equals('20.5')
end)

test('an invalid size leaves no key', function()
  expect(redis.call('RING.CREATE', 'temps', 'SIZE', 0)).fails('ERR')
  expect(redis.call('EXISTS', 'temps')).equals(0)
end)

test('a pop waits for a sample, or times out', function()
  redis.call('RING.CREATE', 'temps')
  local pop = redis.start('RING.BPOP', 'temps', 0) -- a second client
  expect(pop.blocked()).equals(true)
  redis.call('RING.PUSH', 'temps', 19)
  expect(pop.reply()).equals('19')
  expect(redis.call('RING.BPOP', 'temps', 60)).equals(nil) -- the minute passes on the test clock
end)
