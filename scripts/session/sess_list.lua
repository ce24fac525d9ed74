#!lua flags=allow-oom
-- @name sess_list
-- @purpose List a user's active sessions, latest expiry first, and remove expired ones from the index.
-- @key idx (zset) the user's index
-- @arg limit (count) most to list, 1 to 1000
-- @reply sessions[].sid (string) its id
-- @reply sessions[].expires_at (ms) since 1970
-- @reply sessions[].created (ms) since 1970
-- @complexity O(log N + limit) with N sessions of the user
-- @flags allow-oom
-- @idempotent
-- @since 0.1.0
-- @example FCALL sess_list 1 sess:{u7}:idx 100
-- include: session/shared/session.lua

local idx, limit = KEYS[1], whole(ARGV[1], 1, MAX_BATCH)
local bad = needs(limit, 'limit must be a whole number from 1 to 1000')
if bad then return bad end

prune_index(idx, now_ms())
return add_sessions({}, idx, 0, limit)
