#!lua
-- @name cache_set
-- @purpose Store a value without a lease. A load that began before cannot fill the entry any more.
-- @key entry (hash) the entry
-- @key [channel] (channel) waiters listen here; the message is the version
-- @arg value (string) the value
-- @arg ttl (ms) time the value is fresh
-- @arg stale (ms) time after that during which it may be served while it is reloaded
-- @arg negative (bool) true: there is no such thing; value is ignored
-- @reply version (integer) the new one
-- @change New times apply to the values that this call stores. Other entries keep theirs.
-- @complexity O(1)
-- @flags none
-- @since 0.3.0
-- @example FCALL cache_set 1 cache:{p17} value 60000 30000 0
-- include: cache/shared/entry.lua lock/shared/mutex.lua

local value, ttl, stale, negative = ARGV[1], whole(ARGV[2], 1, MAX_MS), whole(ARGV[3], 0, MAX_MS), whole(ARGV[4], 0, 1)
local bad = needs(value, 'value is missing') or needs_ms(ttl, 'ttl') or needs_stale(stale)
  or needs(negative, 'negative must be 0 or 1')
if bad then return bad end

local e = read_filler(KEYS[1])
e[1] = '' -- takes the lease, as an owner that no caller can be
local version = fill(KEYS[1], e, '', value, ttl, stale, negative, 0, now_us())[2]
wake(KEYS[2], int(version))
return version
