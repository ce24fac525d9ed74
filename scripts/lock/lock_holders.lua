#!lua flags=no-writes
-- @name lock_holders
-- @purpose List the current holders of a reentrant, fair or read-write lock, a semaphore or an election.
-- @key lock (any) the first key of that kind's functions
-- @key [other] (any) the writer key of a read-write lock, which requires it; the weights of a semaphore, if it has them
-- @arg kind (reentrant|fair|rw|semaphore|leader) the kind of lock
-- @arg [offset=0] (count) holders to skip
-- @arg [count=100] (count) most to list, 1 to 1000
-- @reply nil the key holds something else
-- @reply total (count) holders whose time has not run out
-- @reply holders[].id (string) names the holder; the earliest expiry comes first, and a writer last
-- @reply holders[].ttl (ms) until its hold ends, -1 = never
-- @reply holders[].count (count) its permits, or the hold count of a reentrant lock; otherwise 1
-- @reply holders[].fence (integer) of a fair lock, or the leader's epoch; otherwise 0
-- @reply holders[].detail (string) read or write, or the leader's metadata; otherwise ""
-- @complexity O(log N + count) with N holders
-- @flags no-writes
-- @since 0.8.0
-- @example FCALL_RO lock_holders 2 sem:{db} sem:{db}:weights semaphore 0 100
-- include: shared/args.lua shared/clock.lua lock/shared/fairlock.lua

local lock, other, kind = KEYS[1], KEYS[2], ARGV[1]
local offset, count = whole(ARGV[2] or 0, 0, 1000000000), whole(ARGV[3] or 100, 1, MAX_BATCH)
local shared = kind == 'rw' or kind == 'semaphore'
local bad = needs(shared or kind == 'reentrant' or kind == 'fair' or kind == 'leader',
    'kind must be reentrant, fair, rw, semaphore or leader')
  or needs(offset, 'offset must be a whole number from 0 to 1000000000') or needs(count, 'count must be a whole number from 1 to 1000')
  or needs(other or kind ~= 'rw', 'keys: readers writer')
if bad then return bad end

local reply = {0}
local function add(id, ttl, holds, fence, detail)
  local n = #reply
  reply[n + 1], reply[n + 2], reply[n + 3], reply[n + 4], reply[n + 5] = id, ttl, holds, fence, detail
end

if not shared then
  local ttl, id, holds, fence, meta = redis.call('PTTL', lock), nil, 1, 0, ''
  if ttl == -2 then return reply end
  if kind == 'fair' then
    id, fence = holder(lock)
    if fence == 0 then return false end
  elseif kind == 'reentrant' then
    id, holds = unpack(redis.call('HMGET', lock, 'owner', 'count'))
  else
    id, fence, meta = unpack(redis.call('HMGET', lock, 'id', 'epoch', 'meta'))
  end
  if not (id and tonumber(holds) and tonumber(fence) and meta) then return false end
  reply[1] = 1
  if offset == 0 then add(id, ttl, tonumber(holds), tonumber(fence), meta) end
  return reply
end

local now = now_ms()
local live = redis.call('ZCOUNT', lock, '(' .. int(now), '+inf')
if live == 0 and redis.call('PTTL', lock) == -1 then return false end
local writer = kind == 'rw' and redis.call('GET', other)
reply[1] = writer and live + 1 or live
local first = redis.call('ZCARD', lock) - live + offset
local rows = redis.call('ZRANGE', lock, int(first), int(first + count - 1), 'WITHSCORES')
for i = 1, #rows, 2 do
  local weight = kind == 'semaphore' and other and tonumber(redis.call('HGET', other, rows[i])) or 1
  add(rows[i], rows[i + 1] - now, weight, 0, kind == 'rw' and 'read' or '')
end
if writer and offset <= live and live < offset + count then
  add(writer, redis.call('PTTL', other), 1, 0, 'write')
end
return reply
