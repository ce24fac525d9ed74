-- Locks of the pattern library, as stories of several clients. Run them with: evald test examples/patterns

local function acquire(who)
  return redis.fcall('lock_acquire', {'lock:{a}', 'lock:{a}:fence'}, {who, 10000})
end

test('a lock that is not released frees itself', function()
  local ann = acquire('ann')
  expect(ann[1]).equals(1)
  expect(acquire('bob')).equals({0, 0, 10000})
  clock.advance(10000)
  local bob = acquire('bob')
  expect(bob[1]).equals(1)
  expect(bob[2] > ann[2]).equals(true) -- the fences
end)

test('an owner that has slept can do no harm: its fence is too low', function()
  local old = acquire('ann')[2]
  clock.advance(10000)
  local new = acquire('bob')[2]
  expect(redis.fcall('fenced_set', {'fence:{a}', 'report'}, {new, 'by bob'})[1]).equals(1)
  expect(redis.fcall('fenced_set', {'fence:{a}', 'report'}, {old, 'by ann'})[1]).equals(0)
  expect(redis.call('GET', 'report')).equals('by bob')
  expect(redis.fcall('lock_release', 'lock:{a}', 'ann')).equals(0)
end)

test('who needs longer extends its lock', function()
  acquire('ann')
  clock.advance(9000)
  redis.fcall('lock_extend', 'lock:{a}', {'ann', 10000})
  clock.advance(9000)
  expect(acquire('bob')[1]).equals(0)
  expect(redis.fcall('lock_release', 'lock:{a}', 'ann')).equals(1)
  expect(acquire('bob')[1]).equals(1)
end)

test('several locks are taken together or not at all', function()
  local both = {'lock:{a}:1', 'lock:{a}:2'}
  redis.fcall('lock_acquire', both[2], {'ann', 10000})
  expect(redis.fcall('lock_acquire_many', both, {'bob', 10000})[1]).equals(0)
  expect(redis.call('EXISTS', both[1])).equals(0)
  redis.fcall('lock_release', both[2], 'ann')
  expect(redis.fcall('lock_acquire_many', both, {'bob', 10000})[1]).equals(1)
  expect(redis.fcall('lock_release_many', both, 'bob')[1]).equals(2)
end)

test('a leader is followed when it goes quiet', function()
  local keys = {'leader:{a}', 'leader:{a}:epoch'}
  local first = redis.fcall('leader_campaign', keys, {'node-1', 5000})
  expect(redis.fcall('leader_campaign', keys, {'node-2', 5000})[1]).equals(0)
  clock.advance(5000)
  local second = redis.fcall('leader_campaign', keys, {'node-2', 5000})
  expect(second[1]).equals(1)
  expect(second[2] > first[2]).equals(true)
  expect(redis.fcall('leader_resign', keys, 'node-2')).equals(1)
end)

test('a semaphore lets so many in, and forgets who has crashed', function()
  local function enter(who) return redis.fcall('sem_acquire', 'sem:{a}', {who, 2, 1, 10000})[1] end
  expect(enter('ann')).equals(1)
  expect(enter('bob')).equals(1)
  expect(enter('cid')).equals(0)
  redis.fcall('sem_release', 'sem:{a}', 'ann')
  expect(enter('cid')).equals(1)
  clock.advance(10000)
  expect(enter('dan')).equals(1)
end)
