#!lua
-- @name bloom_add
-- @purpose Add ids to a sliding Bloom filter, and report which are new. It uses constant memory, and may report a new id as seen.
-- @key current (string) the filter of recent ids
-- @key previous (string) the filter of the previous period
-- @arg bits (count) size of each filter, 8 to 134217728 (16 MB), the same in every call; allow 10 per id added within twice ttl
-- @arg hashes (count) bits set per id, 1 to 20, the same in every call; 7, with 10 bits per id, gives 1% false positives
-- @arg ttl (ms) how long an id is remembered, from the first time; at most twice as long
-- @arg ids... (string) 1 or more; ids times hashes at most 1000
-- @reply new... (bool) for each id; false: probably seen before, and not added
-- @change A shorter ttl applies at once, and a longer one from the next new id. Other bits or hashes need other keys: with these,
-- @change known ids seem new.
-- @complexity O(n) with n ids times hashes
-- @flags none
-- @since 0.1.0
-- @example FCALL bloom_add 2 bloom:{clicks}:a bloom:{clicks}:b 100000 7 3600000 click-1 click-2
-- include: shared/clock.lua util/shared/bloom.lua shared/protect.lua

local current, previous, ttl = KEYS[1], KEYS[2], whole(ARGV[3], 1, MAX_MS / 2)
local f, bad = parse_filter(ARGV, 4)
bad = needs(current ~= previous, 'current and previous must differ')
  or needs(ttl, 'ttl must be a whole number of milliseconds from 1 to 157680000000') or bad
if bad then return bad end

local now, times = now_ms(), math.ceil(f.bits / 8) * 8

-- age shortens a filter's life to what ttl allows. It returns the moment of its first id, nil if there is no filter.
local function age(key, length)
  if length == 0 then return nil end
  local expires = redis.call('PEXPIRETIME', key)
  local t = length * 8 == times + 96 and redis.call('BITFIELD_RO', key, 'GET', 'u48', int(times), 'GET', 'u48', int(times + 48))
  if not t then -- earlier releases store no times, but their filters expire after twice ttl
    t = {math.min(now, expires - 2 * ttl), 0}
  end
  local ends = math.max(t[1] + 2 * ttl, t[2] + ttl)
  if ends < expires then
    redis.call('PEXPIREAT', key, int(ends))
    if redis.call('EXISTS', key) == 0 then return nil end
  end
  return t[1]
end

local length = redis.call('STRLEN', current) -- STRLEN fails on keys of another type, before anything is written
local old, new, reply = age(previous, redis.call('STRLEN', previous)), {}, {}
local there = age(current, length)
local turn = there and now >= there + ttl -- the current filter becomes the previous one
local seen = {}
for i = 4, #ARGV do
  local id = ARGV[i]
  local list = not seen[id] and places(f, id)
  if not list or there and has(current, list) or old and has(previous, list) then
    reply[i - 3] = 0
  else
    reply[i - 3] = 1
    new[#new + 1] = list
  end
  seen[id] = true
end
if #new == 0 then
  return reply
end
if turn then
  redis.call('RENAME', current, previous)
  protect(previous)
end
for i = 1, #new do
  local cmd = {'BITFIELD', current}
  for k = 1, f.hashes do
    local at = 4 * k - 1
    cmd[at], cmd[at + 1], cmd[at + 2], cmd[at + 3] = 'SET', 'u1', new[i][k], 1
  end
  redis.call(unpack(cmd))
end
local first = not turn and there or now
redis.call('BITFIELD', current, 'SET', 'u48', int(times), int(first), 'SET', 'u48', int(times + 48), int(now))
redis.call('PEXPIREAT', current, int(first + 2 * ttl))
protect(current)
return reply
