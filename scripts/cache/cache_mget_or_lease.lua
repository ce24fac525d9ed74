#!lua
-- @name cache_mget_or_lease
-- @purpose Read several entries like cache_get_or_lease, with a separate lease for each.
-- @key entries... (hash) 1 to 1000 entries
-- @arg owner (string) a random token that identifies this load
-- @arg lease (ms) time the caller may take to fill
-- @arg [stale] (ms) as in cache_get_or_lease
-- @reply entries[].state (hit|stale|miss|wait|negative) as in cache_get_or_lease
-- @reply entries[].[value] (string) the value, with hit and stale
-- @reply entries[].lease (bool) true: load the value and call cache_mfill
-- @reply entries[].wait (ms) until the current lease expires, 0 = no lease
-- @reply entries[].version (integer) of the entry
-- @change A new lease applies to the leases that this call takes. Running leases and stored values keep their times. A stale applies at once.
-- @complexity O(n) with n entries
-- @flags none
-- @since 0.1.0
-- @example FCALL cache_mget_or_lease 2 cache:{cat}:many:1 cache:{cat}:many:2 load-1 5000
-- include: cache/shared/entry.lua

local owner, lease, stale = ARGV[1], whole(ARGV[2], 1, MAX_MS), ARGV[3] and whole(ARGV[3], 0, MAX_MS)
local bad = needs_keys(KEYS, 1, MAX_BATCH, '1 to 1000 entries') or needs_text(owner, 'owner') or needs_ms(lease, 'lease')
  or ARGV[3] and needs_stale(stale)
if bad then return bad end

local entries = {}
for i = 1, #KEYS do -- all, before anything is written
  entries[i] = read_lease(KEYS[i])
end
local now, reply = now_ms(), {}
for i = 1, #KEYS do
  local entry = open_lease(KEYS[i], entries[i], owner, lease, stale, now)
  for at = 1, 5 do
    reply[5 * (i - 1) + at] = entry[at]
  end
end
return reply
