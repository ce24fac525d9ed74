#!lua flags=allow-oom
-- @name sess_get
-- @purpose Read a session, and optionally reset its idle timeout.
-- @key sess (hash) the session
-- @key [idx] (zset) the user's index; without it, an evicted or revoked session can still be read
-- @arg touch (bool) true: reset the idle timeout
-- @reply nil there is no such session
-- @reply version (integer) for sess_update; 0 = recently rotated, and the only field, _to, has the new sid
-- @reply ttl (ms) until it expires if it is not used
-- @reply idle (ms) its idle timeout
-- @reply deadline (ms) until its absolute timeout
-- @reply fields[].name (string) of a field
-- @reply fields[].value (string) its value
-- @change The session keeps its own durations. To apply shorter ones, use sess_read.
-- @complexity O(f) with f fields
-- @flags allow-oom
-- @idempotent
-- @since 0.1.0
-- @deprecated Use sess_read.
-- @example FCALL sess_get 2 sess:{u7}:9c1f sess:{u7}:idx 1
-- include: session/shared/session.lua

local sess, idx, touch = KEYS[1], KEYS[2], whole(ARGV[1], 0, 1)
local bad = needs(touch, 'touch must be 0 or 1')
if bad then return bad end

local now = now_ms()
return session_reply(sess, idx, open_session(sess, idx, now), touch, now)
