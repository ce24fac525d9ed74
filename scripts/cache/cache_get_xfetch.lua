#!lua flags=no-writes
-- @name cache_get_xfetch
-- @purpose Read an entry, with probabilistic early refresh (XFetch).
-- @key entry (hash) the entry
-- @arg beta (number) usually 1; higher values refresh earlier, and 0 disables early refresh
-- @arg [random] (number) above 0, up to 1: used in place of a random number
-- @arg [stale] (ms) as in cache_get_or_lease
-- @reply [value] (string) the value
-- @reply fresh (ms) until it is stale, 0 = stale or missing
-- @reply refresh (bool) true: the caller should reload the value
-- @reply version (integer) of the entry
-- @change A new beta or stale applies at once: they are not stored.
-- @complexity O(1)
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO cache_get_xfetch 1 cache:{p17} 1.0
-- include: cache/shared/entry.lua

local beta, random, stale = tonumber(ARGV[1]), tonumber(ARGV[2]), ARGV[3] and whole(ARGV[3], 0, MAX_MS)
local bad = needs(beta and beta >= 0 and beta <= 1000, 'beta must be a number from 0 to 1000')
  or needs(not ARGV[2] or (random and random > 0 and random <= 1), 'random must be a number above 0 and up to 1')
  or ARGV[3] and needs_stale(stale)
if bad then return bad end

local e = redis.call('HMGET', KEYS[1], 'v', 'g', 'f', 'd', 'n')
local now, fresh = now_ms(), tonumber(e[3]) or 0
local left = math.max(0, fresh - now)
if left == 0 or not (e[1] or e[5] == '1') then
  return {e[1] and may_serve(KEYS[1], fresh, stale, now) and e[1], 0, 1, tonumber(e[2]) or 0}
end
local early = -(tonumber(e[4]) or 0) * beta * math.log(random or 1 - math.random())
return {e[1], left, now + early >= fresh and 1 or 0, tonumber(e[2]) or 0}
