#!lua flags=allow-oom
-- @name idem_extend
-- @purpose Renew the lease of an attempt on an idempotency key, unless another attempt has started.
-- @key record (hash) as in idem_begin
-- @arg token (string) as in idem_begin
-- @arg lock (ms) the new lease, counted from now; never shortens the current one
-- @reply held (bool) false: the attempt has ended, its record has expired, or another attempt has started
-- @change A new lock applies from this call on.
-- @complexity O(1)
-- @flags allow-oom
-- @idempotent
-- @since 0.8.0
-- @example FCALL idem_begin 1 idem:{order-5} try-1 ab12 30000
-- @example FCALL idem_extend 1 idem:{order-5} try-1 30000
-- include: shared/args.lua util/shared/attempt.lua

local record, token, lock = KEYS[1], ARGV[1], whole(ARGV[2], 1, MAX_MS)
local bad = needs_text(token, 'token') or needs_ms(lock, 'lock')
if bad then return bad end

local state, holder, keep = unpack(redis.call('HMGET', record, 'state', 'token', 'keep'))
if state ~= 'started' or holder ~= token then
  return 0
end
if lease_left(record, keep) < lock then
  set_lease(record, lock, keep)
end
return 1
