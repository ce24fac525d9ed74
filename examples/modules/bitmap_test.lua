test('offsets may be far apart', function()
  for _, offset in ipairs{4294967295, 7, 65536} do expect(redis.call('CB.SETBIT', 'users', offset, 1)).equals(0) end
  expect(redis.call('CB.SETBIT', 'users', 65536, 0)).equals(1)
  expect(redis.call('CB.MEMBERS', 'users')).equals({7, 4294967295})
  expect(redis.call('CB.GETBIT', 'users', 8)).equals(0)
  expect(redis.call('CB.SETBIT', 'users', 4294967296, 1)).fails('ERR')
end)

test('operations on sparse and dense blocks agree with those of strings', function()
  local fill = [[for offset = 60000, 140000, ARGV[1] do
    redis.call('CB.SETBIT', KEYS[1], offset, 1)
    redis.call('SETBIT', KEYS[2], offset, 1)
  end]]
  local count_common = [[local n = 0
    for _, offset in ipairs(redis.call('CB.MEMBERS', KEYS[1])) do n = n + redis.call('GETBIT', KEYS[2], offset) end
    return n]]
  redis.call('EVAL', fill, 2, 'a', 'a:plain', 41)
  redis.call('EVAL', fill, 2, 'b', 'b:plain', 301)
  for _, operation in ipairs{'AND', 'OR', 'XOR', 'DIFF'} do
    redis.call('BITOP', operation, 'plain', 'a:plain', 'b:plain')
    local count = redis.call('BITCOUNT', 'plain')
    expect(redis.call('CB.BITOP', operation, 'result', 'a', 'b')).equals(count)
    expect(redis.call('CB.BITCOUNT', 'result')).equals(count)
    expect(redis.call('EVAL', count_common, 2, 'result', 'plain')).equals(count)
  end
end)

test('the destination may be a source', function()
  redis.call('CB.SETBIT', 'a', 1, 1)
  redis.call('CB.SETBIT', 'b', 2, 1)
  expect(redis.call('CB.BITOP', 'OR', 'a', 'b', 'a', 'absent')).equals(2)
end)
