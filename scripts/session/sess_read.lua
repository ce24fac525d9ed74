#!lua flags=allow-oom
-- @name sess_read
-- @purpose Read a session, and optionally reset its idle timeout. If the given timeouts are shorter than its own, they apply first.
-- @key sess (hash) the session
-- @key idx (zset) the user's index
-- @arg touch (bool) true: reset the idle timeout
-- @arg idle (ms) maximum idle timeout, unless sess_touch has set another
-- @arg abs (ms) maximum absolute timeout, from creation
-- @reply nil there is no such session
-- @reply version (integer) for sess_update; 0 = recently rotated, and the only field, _to, has the new sid
-- @reply ttl (ms) until it expires if it is not used
-- @reply idle (ms) its idle timeout
-- @reply deadline (ms) until its absolute timeout
-- @reply fields[].name (string) of a field
-- @reply fields[].value (string) its value
-- @change A shorter idle counts from the last use and a shorter abs from creation; both are stored, and may end the
-- @change session. Longer ones change nothing. Until a session is read, it is listed and counted by its old durations.
-- @complexity O(f) with f fields
-- @flags allow-oom
-- @idempotent
-- @since 0.3.0
-- @example FCALL sess_read 2 sess:{u7}:9c1f sess:{u7}:idx 1 1800000 86400000
-- include: session/shared/session.lua

local sess, idx, touch = KEYS[1], KEYS[2], whole(ARGV[1], 0, 1)
local idle, abs = whole(ARGV[2], 1, MAX_MS), whole(ARGV[3], 1, MAX_MS)
local bad = needs(touch, 'touch must be 0 or 1') or needs_ms(idle, 'idle') or needs_ms(abs, 'abs')
if bad then return bad end

local now = now_ms()
local s = open_session(sess, idx, now)
if s and (idle < s.idle or s.created + abs < s.deadline) then
  local f = redis.call('HMGET', sess, '_k', '_t')
  -- Release 0.2.0 writes no _t. This is then the earliest time at which the last use can have been.
  local used = math.max(s.expires - s.idle, tonumber(f[2]) or s.created)
  idle = f[1] and s.idle or math.min(idle, s.idle)
  if idle < s.idle or s.created + abs < s.deadline then
    s.idle, s.deadline = idle, math.min(s.deadline, s.created + abs)
    s.expires = math.min(used + idle, s.deadline)
    if s.expires <= now then
      end_session(sess, idx, 0)
      return false
    end
    redis.call('HSET', sess, '_i', int(idle), '_a', int(s.deadline))
    -- The expiry is set last: on Redis 7.0 the clock runs during a script, so PEXPIREAT can delete the key.
    local reply = session_reply(sess, idx, s, touch, now)
    if touch == 0 then touch_session(sess, idx, s, used) end
    return reply
  end
end
return session_reply(sess, idx, s, touch, now)
