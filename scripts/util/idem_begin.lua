#!lua
-- @name idem_begin
-- @purpose Claim an idempotency key for a request. A duplicate request gets the stored response, or the state in_flight.
-- @key record (hash) named after the request's idempotency key
-- @arg token (string) a random token that identifies this attempt
-- @arg fingerprint (string) digest of method, path and body, which detects reuse of the key for another request
-- @arg lock (ms) the attempt's lease, after which another attempt may start; idem_extend renews it
-- @arg [keep=86400000] (ms) how long after its lease the attempt can still complete; 0 if idem_complete gets the fingerprint
-- @reply state (started|in_flight|done|mismatch) started: proceed; in_flight: another attempt is running; mismatch: other fingerprint
-- @reply retry (ms) with in_flight: time to wait before retrying
-- @reply status (string) with done: the stored status
-- @reply body (string) with done: the stored response
-- @change A new lock or keep applies to new attempts.
-- @complexity O(1)
-- @flags none
-- @auxiliary
-- @since 0.1.0
-- @example FCALL idem_begin 1 idem:{order-5} try-1 ab12 30000
-- include: shared/args.lua shared/protect.lua util/shared/attempt.lua

local record, token, print, lock = KEYS[1], ARGV[1], ARGV[2], whole(ARGV[3], 1, MAX_MS)
local keep = whole(ARGV[4] or 86400000, 0, MAX_MS)
local bad = needs_text(token, 'token') or needs(print, 'fingerprint is missing')
  or needs_ms(lock, 'lock') or needs(keep, 'keep must be a whole number of milliseconds from 0 to 315360000000')
if bad then return bad end

local state, holder, first_print, status, body, kept =
  unpack(redis.call('HMGET', record, 'state', 'token', 'print', 'status', 'body', 'keep'))
local left = state == 'started' and lease_left(record, kept)
if not state or left and left < 0 then
  redis.call('HSET', record, 'state', 'started', 'token', token, 'print', print, 'keep', int(keep))
  set_lease(record, lock, keep)
  protect(record)
  return {'started', 0, '', ''}
elseif first_print ~= print then
  return {'mismatch', 0, '', ''}
elseif state == 'done' then
  return {'done', 0, status, body}
elseif holder == token then
  return {'started', 0, '', ''}
end
return {'in_flight', left + 1, '', ''}
