#!lua flags=allow-oom
-- @name sess_touch
-- @purpose Reset the idle timeout of an existing session, without extending its absolute timeout.
-- @key sess (hash) the session
-- @key [idx] (zset) the user's index
-- @arg idle (ms) new idle timeout; 0 keeps the current one
-- @reply touched (bool) false: there is no such session
-- @reply ttl (ms) until it expires if it is not used
-- @change Another idle, shorter or longer, replaces the session's from now on, and sess_read does not shorten it.
-- @complexity O(log N) with N sessions of the user
-- @flags allow-oom
-- @idempotent
-- @since 0.1.0
-- @example FCALL sess_touch 2 sess:{u7}:9c1f sess:{u7}:idx 0
-- include: session/shared/session.lua

local sess, idx, idle = KEYS[1], KEYS[2], whole(ARGV[1], 0, MAX_MS)
local bad = needs(idle, 'idle must be a whole number of milliseconds from 0 to 315360000000')
if bad then return bad end

local now = now_ms()
local s = open_session(sess, idx, now)
if not s then
  return {0, 0}
end
if idle > 0 and idle ~= s.idle then
  s.idle = idle
  redis.call('HSET', sess, '_i', int(idle), '_k', 1)
end
return {1, touch_session(sess, idx, s, now) - now}
