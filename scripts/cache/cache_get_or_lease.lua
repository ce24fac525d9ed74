#!lua
-- @name cache_get_or_lease
-- @purpose Read an entry. If it is missing or stale, grant one caller a lease to load it, which prevents a cache stampede.
-- @key entry (hash) the entry
-- @key [stats] (hash) a counter for each state, for cache_stats; expires a week after the last update
-- @arg owner (string) a random token that identifies this load
-- @arg lease (ms) time the caller may take to fill
-- @arg [sample=1] (count) with stats: count a random 1 in N calls, with weight N; 1 to 1000000
-- @arg [stale] (ms) serve a value for at most this long after its ttl, 0 = never; without it, for as long as cache_fill said
-- @reply state (hit|stale|miss|wait|negative) stale: expired but usable; wait: another caller is loading it; negative: cached as absent
-- @reply [value] (string) the value, with hit and stale
-- @reply lease (bool) true: load the value and call cache_fill
-- @reply wait (ms) until the current lease expires, 0 = no lease
-- @reply version (integer) of the entry
-- @change A new lease applies to the leases that this call takes. Running leases and stored values keep their times. A stale applies at once.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL cache_get_or_lease 1 cache:{p17} load-1 5000
-- include: cache/shared/entry.lua

local entry, stats, owner = KEYS[1], KEYS[2], ARGV[1]
local lease, sample = whole(ARGV[2], 1, MAX_MS), whole(ARGV[3] or 1, 1, 1000000)
local stale = ARGV[4] and whole(ARGV[4], 0, MAX_MS)
local bad = needs_text(owner, 'owner') or needs_ms(lease, 'lease')
  or needs(sample, 'sample must be a whole number from 1 to 1000000') or ARGV[4] and needs_stale(stale)
if bad then return bad end

if not stats then
  return open_lease(entry, read_lease(entry), owner, lease, stale, now_ms())
end
redis.call('HLEN', stats) -- fails on a key of another type, before anything is written
local reply = open_lease(entry, read_lease(entry), owner, lease, stale, now_ms())
if sample == 1 or math.random(sample) == 1 then
  redis.call('HINCRBY', stats, reply[1], int(sample))
  redis.call('PEXPIRE', stats, 604800000)
end
return reply
