#!lua flags=allow-oom
-- @name sess_count
-- @purpose Count a user's active sessions, and remove expired ones from the index.
-- @key idx (zset) the user's index
-- @reply live (count) sessions
-- @complexity O(log N) with N sessions of the user
-- @flags allow-oom
-- @idempotent
-- @since 0.1.0
-- @example FCALL sess_count 1 sess:{u7}:idx
-- include: session/shared/session.lua


local now = now_ms()
prune_index(KEYS[1], now)
return redis.call('ZCOUNT', KEYS[1], '(' .. int(now), '+inf')
