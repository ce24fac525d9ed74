#!lua flags=allow-oom
-- @name cache_invalidate
-- @purpose Invalidate an entry and revoke its lease, so that a load in progress cannot store an outdated value.
-- @key entry (hash) the entry
-- @arg mode (hard|soft) hard: delete the value; soft: mark it stale, so that it can be served while it is reloaded
-- @arg grace (ms) hard: how long the entry's version is remembered, at least the longest lease
-- @reply invalidated (bool) false: the entry did not exist
-- @change A new grace replaces that of an earlier invalidation. Soft after hard does not bring the value back.
-- @complexity O(1)
-- @flags allow-oom
-- @since 0.1.0
-- @example FCALL cache_invalidate 1 cache:{p17} hard 10000
-- include: cache/shared/entry.lua

local mode, grace = ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs(mode == 'hard' or mode == 'soft', 'mode must be hard or soft')
  or needs_ms(grace, 'grace')
if bad then return bad end

local entry = KEYS[1]
local g, fresh = unpack(redis.call('HMGET', entry, 'g', 'f'))
if not g and redis.call('EXISTS', entry) == 0 then
  return 0
end
redis.call('HSET', entry, 'g', int(next_version(g, now_us())), 'f', 0)
if mode == 'hard' then
  redis.call('HDEL', entry, 'v', 'n', 'o', 'l', 'w', 'd')
  redis.call('PEXPIRE', entry, int(grace))
else
  if fresh and fresh ~= '0' then redis.call('HSET', entry, 'u', fresh) end
  redis.call('HDEL', entry, 'o', 'l', 'w')
end
return 1
