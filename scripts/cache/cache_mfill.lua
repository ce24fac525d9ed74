#!lua
-- @name cache_mfill
-- @purpose Store several loaded values, skipping each entry whose lease the caller has lost.
-- @key entries... (hash) 1 to 1000 entries
-- @arg owner (string) as in cache_mget_or_lease
-- @arg ttl (ms) time the values are fresh
-- @arg stale (ms) further time in which they may be served stale while they are reloaded
-- @arg delta (ms) how long the load took; 0 = unknown
-- @arg values[].value (string) the value, one for each entry
-- @arg values[].negative (bool) true: cache that the item does not exist; value is ignored
-- @reply versions... (integer) stored for each entry, 0 = its lease was lost
-- @change New times apply to the values that this call stores. Other entries keep theirs.
-- @complexity O(n) with n entries
-- @flags none
-- @since 0.1.0
-- @example FCALL cache_mfill 2 cache:{cat}:many:1 cache:{cat}:many:2 load-1 60000 0 0 one 0 two 0
-- include: cache/shared/entry.lua

local owner, ttl, stale, delta = ARGV[1], whole(ARGV[2], 1, MAX_MS), whole(ARGV[3], 0, MAX_MS), whole(ARGV[4], 0, MAX_MS)
local bad = needs_keys(KEYS, 1, MAX_BATCH, '1 to 1000 entries') or needs_text(owner, 'owner') or needs_ms(ttl, 'ttl')
  or needs_stale(stale) or needs_delta(delta) or needs(#ARGV == 4 + 2 * #KEYS, 'values: value negative of each entry')
if bad then return bad end
for i = 1, #KEYS do
  bad = needs(whole(ARGV[4 + 2 * i], 0, 1), 'negative must be 0 or 1')
  if bad then return bad end
end

local entries = {}
for i = 1, #KEYS do -- all, before anything is written
  entries[i] = read_filler(KEYS[i])
end
local now, reply = now_us(), {}
for i = 1, #KEYS do
  local done = fill(KEYS[i], entries[i], owner, ARGV[3 + 2 * i], ttl, stale, tonumber(ARGV[4 + 2 * i]), delta, now)
  reply[i] = done[1] == 1 and done[2] or 0
end
return reply
