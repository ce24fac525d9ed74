#!lua flags=allow-oom
-- @name idem_complete
-- @purpose Store the response for an idempotency key, so that duplicate requests receive it, also after the lease has ended.
-- @key record (hash) as in idem_begin
-- @arg token (string) as in idem_begin
-- @arg status (string) such as the HTTP status
-- @arg body (string) the response
-- @arg ttl (ms) TTL of the stored response
-- @arg [fingerprint] (string) as in idem_begin; with it the response is also stored if the record has expired or was evicted
-- @reply kept (bool) also true on a retry by the same attempt; false: another attempt has started, or there is no record
-- @change A new ttl applies to answers that are kept from then on.
-- @complexity O(1)
-- @flags allow-oom
-- @auxiliary
-- @since 0.1.0
-- @example FCALL idem_complete 1 idem:{order-5} try-1 201 {} 86400000
-- include: shared/args.lua shared/protect.lua

local record, token, status, body, ttl, print = KEYS[1], ARGV[1], ARGV[2], ARGV[3], whole(ARGV[4], 1, MAX_MS), ARGV[5]
local bad = needs_text(token, 'token') or needs(status and body, 'status and body are missing')
  or needs_ms(ttl, 'ttl')
if bad then return bad end

local state, holder = unpack(redis.call('HMGET', record, 'state', 'token'))
if not state and print then
  redis.call('HSET', record, 'token', token, 'print', print)
elseif holder ~= token then
  return 0
elseif state == 'done' then
  return 1
end
redis.call('HSET', record, 'state', 'done', 'status', status, 'body', body)
redis.call('HDEL', record, 'keep')
redis.call('PEXPIRE', record, int(ttl))
protect(record)
return 1
