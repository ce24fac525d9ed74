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
