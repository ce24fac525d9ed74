#!lua
-- @name idem_begin
-- @purpose Claim an idempotency key for a request. A duplicate request gets the stored response, or the state in_flight.
-- @key record (hash) named after the request's idempotency key
-- @arg token (string) a random token that identifies this attempt
-- @arg fingerprint (string) digest of method, path and body, which detects reuse of the key for another request
-- @arg lock (ms) time the attempt may take
-- @reply state (started|in_flight|done|mismatch) started: proceed; in_flight: another attempt is running; mismatch: other fingerprint
-- @reply retry (ms) with in_flight: time to wait before retrying
-- @reply status (string) with done: the stored status
-- @reply body (string) with done: the stored response
-- @change A new lock applies to new attempts.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL idem_begin 1 idem:{order-5} try-1 ab12 30000
-- include: shared/args.lua shared/protect.lua

local record, token, print, lock = KEYS[1], ARGV[1], ARGV[2], whole(ARGV[3], 1, MAX_MS)
local bad = needs_text(token, 'token') or needs(print, 'fingerprint is missing')
  or needs_ms(lock, 'lock')
if bad then return bad end

local r = redis.call('HMGET', record, 'state', 'token', 'print', 'status', 'body')
if not r[1] then
  redis.call('HSET', record, 'state', 'started', 'token', token, 'print', print)
  redis.call('PEXPIRE', record, int(lock))
  protect(record)
  return {'started', 0, '', ''}
elseif r[3] ~= print then
  return {'mismatch', 0, '', ''}
elseif r[1] == 'done' then
  return {'done', 0, r[4], r[5]}
elseif r[2] == token then
  return {'started', 0, '', ''}
end
return {'in_flight', redis.call('PTTL', record) + 1, '', ''}
