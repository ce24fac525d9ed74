test('later scores break ties', function()
  redis.call('MB.ADD', 'medals', 'NOR', 16, 8, 13)
  redis.call('MB.ADD', 'medals', 'GER', 12, 10, 5)
  redis.call('MB.ADD', 'medals', 'CHN', 12, 4, 2)
  expect(redis.call('MB.RANGE', 'medals', 1, -1)).equals({'NOR', 'GER', 'CHN'})
  expect(redis.call('MB.INCRBY', 'medals', 'CHN', 0, 7, -2)).equals({'12', '11', '0'})
  expect(redis.call('MB.RANK', 'medals', 'CHN')).equals(2)
  expect(redis.call('MB.RANGE', 'medals', -1, -1, 'WITHSCORES')).equals({{'GER', {'12', '10', '5'}}})
end)

test('a large board agrees with a sort', function()
  local rows = {}
  for i = 1, 500 do
    rows[i] = {name = 'p' .. i, a = i * 7 % 5, b = i * 13 % 11 - 5}
    redis.call('MB.ADD', 'board', rows[i].name, 99, 99)
    expect(redis.call('MB.ADD', 'board', rows[i].name, rows[i].a, rows[i].b)).equals(0)
  end
  table.sort(rows, function(x, y)
    if x.a ~= y.a then return x.a > y.a elseif x.b ~= y.b then return x.b > y.b end
    return x.name < y.name
  end)
  for i = 1, #rows do rows[i] = rows[i].name end
  expect(redis.call('MB.RANGE', 'board', 1, -1)).equals(rows)
end)

test('a wrong number of scores changes nothing', function()
  redis.call('MB.ADD', 'medals', 'NOR', 1, 2)
  expect(redis.call('MB.ADD', 'medals', 'NOR', 3)).fails('ERR')
  expect(redis.call('MB.SCORES', 'medals', 'NOR')).equals({'1', '2'})
end)

test('the key goes with its last member', function()
  redis.call('MB.ADD', 'medals', 'NOR', 1)
  expect(redis.call('MB.REM', 'medals', 'NOR', 'absent')).equals(1)
  expect(redis.call('EXISTS', 'medals')).equals(0)
end)
