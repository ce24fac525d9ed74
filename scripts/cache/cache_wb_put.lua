#!lua
-- @name cache_wb_put
-- @purpose Buffer a value for a later write to the backing store (write-behind), replacing any pending value with that id.
-- @key values (hash) id to value and version, no TTL: pending writes must not expire
-- @key dirty (zset) id to due time, no TTL
-- @arg id (string) names the value
-- @arg value (string) the value; it replaces one that is not yet written
-- @arg delay (ms) time until it is due; an id that is already pending keeps its due time
-- @reply version (integer) of the value
-- @change A new delay applies to ids that are not waiting. The others keep their moment.
-- @complexity O(log N) with N values that wait
-- @flags none
-- @since 0.1.0
-- @example FCALL cache_wb_put 2 wb:{users} wb:{users}:dirty 7 Ann 1000
-- include: shared/args.lua shared/clock.lua shared/protect.lua

local values, dirty, id, value, delay = KEYS[1], KEYS[2], ARGV[1], ARGV[2], whole(ARGV[3], 0, MAX_MS)
local bad = needs_text(id, 'id') or needs(value, 'value is missing')
  or needs(delay, 'delay must be a whole number of milliseconds from 0 to 315360000000')
if bad then return bad end

redis.call('ZCARD', dirty) -- fails on a key of another type, before anything is written
local version = redis.call('HINCRBY', values, 'seq', 1)
redis.call('HSET', values, 'v:' .. id, value, 'g:' .. id, int(version))
protect(values)
redis.call('ZADD', dirty, 'NX', int(now_ms() + delay), id)
protect(dirty)
return version
