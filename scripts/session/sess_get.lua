#!lua
-- @name sess_get
-- @purpose Read a session and, if wished, start its idle time anew.
-- @key sess (hash) the session
-- @key [idx] (zset) the user's index; without it a session ended by the cap or by sess_destroy_all still reads
-- @arg touch (bool) true: this is a use of the session
-- @reply nil there is no such session
-- @reply version (integer) for sess_update; 0 = rotated a moment ago, and the only field, _to, has the new sid
-- @reply ttl (ms) until it ends without use
-- @reply idle (ms) its idle time
-- @reply deadline (ms) until it ends in any case
-- @reply fields[].name (string) of a field
-- @reply fields[].value (string) its value
-- @change The session keeps its own durations. To apply shorter ones, use sess_read.
-- @complexity O(f) with f fields
-- @flags none
-- @since 0.1.0
-- @deprecated Use sess_read.
-- @example FCALL sess_get 2 sess:{u7}:9c1f sess:{u7}:idx 1
-- include: session/shared/session.lua

local sess, idx, touch = KEYS[1], KEYS[2], whole(ARGV[1], 0, 1)
local bad = needs(touch, 'touch must be 0 or 1')
if bad then return bad end

local now = now_ms()
return session_reply(sess, idx, open_session(sess, idx, now), touch, now)
