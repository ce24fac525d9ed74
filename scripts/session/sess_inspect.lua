#!lua flags=no-writes
-- @name sess_inspect
-- @purpose Count and list a user's active sessions without writing, latest expiry first.
-- @key idx (zset) the user's index
-- @key [sess] (hash) a session: only this one is counted and listed
-- @arg [offset=0] (count) sessions to skip
-- @arg [count=100] (count) most to list, 1 to 1000
-- @reply nil the key is no index of sessions
-- @reply total (count) active sessions
-- @reply sessions[].sid (string) its id
-- @reply sessions[].expires_at (ms) since 1970
-- @reply sessions[].created (ms) since 1970
-- @complexity O(log N + count) with N sessions
-- @flags no-writes
-- @since 0.8.0
-- @example FCALL_RO sess_inspect 1 sess:{u7}:idx 0 100
-- include: session/shared/session.lua

local idx, sess = KEYS[1], KEYS[2]
local offset, count = whole(ARGV[1] or 0, 0, 1000000000), whole(ARGV[2] or 100, 1, MAX_BATCH)
local bad = needs(offset, 'offset must be a whole number from 0 to 1000000000')
  or needs(count, 'count must be a whole number from 1 to 1000')
if bad then return bad end

local now, newest = now_ms(), redis.call('ZRANGE', idx, -1, -1)[1]
if newest and not created_of(newest) then return false end
if sess then
  local s = open_session(sess, idx, now)
  if not s then return {0} end
  return offset == 0 and {1, sid_of(s.member), s.expires, s.created} or {1}
end
local live = redis.call('ZCOUNT', idx, '(' .. int(now), '+inf')
return add_sessions({live}, idx, offset, math.min(count, live - offset))
