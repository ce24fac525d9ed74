#!lua
-- @name cache_cas
-- @purpose Store a value if the entry still has the expected version (compare-and-set).
-- @key entry (hash) the entry
-- @arg expected (integer) version that was read, 0 = no entry
-- @arg value (string) the new value
-- @arg ttl (ms) TTL of the value
-- @reply stored (bool) false: the entry has another version
-- @reply version (integer) the new version, or the current one if not stored; 0 = no entry
-- @change A new ttl applies to this value. Other entries keep theirs.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL cache_cas 1 cache:{p17} 0 value 60000
-- include: cache/shared/entry.lua

local entry, expected, value, ttl = KEYS[1], whole(ARGV[1], 0, MAX_INT), ARGV[2], whole(ARGV[3], 1, MAX_MS)
local bad = needs(expected, 'expected must be a version or 0')
  or needs(value, 'value is missing') or needs_ms(ttl, 'ttl')
if bad then return bad end

local current = tonumber(redis.call('HGET', entry, 'g')) or 0
if current ~= expected then
  return {0, current}
end
local now = now_us()
local version = next_version(current, now)
redis.call('HSET', entry, 'v', value, 'g', int(version), 'f', int(math.floor(now / 1000) + ttl), 'n', 0)
redis.call('HDEL', entry, 'o', 'l', 'w', 's', 'u')
redis.call('PEXPIRE', entry, int(ttl))
return {1, version}
