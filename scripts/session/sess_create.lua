#!lua
-- @name sess_create
-- @purpose Create a session. If the user is at the session limit, evict other sessions or refuse, according to the policy.
-- @key sess (hash) the session; the key contains the sid, which the client generates at random
-- @key idx (zset) the user's index
-- @arg sid (string) the session's id
-- @arg idle (ms) idle timeout
-- @arg abs (ms) absolute timeout
-- @arg max (count) sessions the user may have, 1 to 1000; 0 = any number
-- @arg policy (oldest|lru|reject) at the limit: evict the oldest session, evict the next to expire, or refuse
-- @arg fields[].[name] (string) of a field; up to 1000, and names that start with _ are reserved
-- @arg fields[].[value] (string) its value
-- @reply outcome (1=created|0=limit|-1=exists) limit: refused by max; exists: the sid is in use
-- @reply version (integer) 1, or 0 when there is no new session
-- @reply expires_at (ms) since 1970
-- @reply ended... (string) ids of the evicted sessions
-- @change A lower max applies at once. New durations apply to this session; sess_read applies shorter ones to the others.
-- @complexity O(log N + fields) with N sessions of the user, O(N) under policy oldest
-- @flags none
-- @since 0.1.0
-- @example FCALL sess_create 2 sess:{u7}:9c1f sess:{u7}:idx 9c1f 1800000 86400000 5 oldest name Ann
-- include: session/shared/create.lua

local sess, idx, sid = KEYS[1], KEYS[2], ARGV[1]
if sid ~= '' and string.sub(sess, -#sid) ~= sid then -- with the keys exchanged, the session would be stored in the index's key
  local exchanged = not string.find(sess, sid, 1, true) or string.find(sess, 'idx$') and string.sub(idx, -#sid) == sid
  if exchanged then return needs(false, 'keys: first the session, whose key contains the sid, and then the index') end
end
return create_session(KEYS, ARGV, 6)
