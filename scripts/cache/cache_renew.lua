#!lua flags=allow-oom
-- @name cache_renew
-- @purpose Extend the leases of a load that is still running, so that no other caller starts the same load.
-- @key entries... (hash) 1 to 1000 entries
-- @arg owner (string) as in cache_get_or_lease
-- @arg lease (ms) time from now that the caller may take to fill
-- @reply renewed (count) leases that the caller still has; the others were revoked or taken over
-- @change A new lease, shorter or longer, replaces the running one.
-- @complexity O(n) with n entries
-- @flags allow-oom
-- @idempotent
-- @since 0.3.0
-- @example FCALL cache_renew 1 cache:{p17} load-1 5000
-- include: cache/shared/entry.lua

local owner, lease = ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs_keys(KEYS, 1, MAX_BATCH, '1 to 1000 entries') or needs_text(owner, 'owner') or needs_ms(lease, 'lease')
if bad then return bad end

local held = {}
for i = 1, #KEYS do -- all, before anything is written
  if redis.call('HGET', KEYS[i], 'o') == owner then
    held[#held + 1] = KEYS[i]
  end
end
local until_ms = now_ms() + lease
for i = 1, #held do
  redis.call('HSET', held[i], 'l', int(until_ms))
  outlive(held[i], until_ms)
end
return #held
