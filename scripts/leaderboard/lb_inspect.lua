#!lua flags=no-writes
-- @name lb_inspect
-- @purpose Read a leaderboard's size and options, or nil if it does not exist.
-- @key board (zset) member to score
-- @key info (hash) the board's options and metadata, no TTL unless lb_create set one
-- @key [other] (hash) info of a board whose scores key is named like this board: if its ranks are dense, that key is no board
-- @reply nil there is no such board
-- @reply total (count) members of the board
-- @reply [order] (desc|asc) nil, like the next two, for a sorted set that lb_create has not adopted
-- @reply [ranks] (ordinal|competition|dense) the kind of ranks
-- @reply [ties] (name|first) which of equal scores comes first
-- @complexity O(1)
-- @flags no-writes
-- @since 0.3.0
-- @example FCALL lb_create 2 lb:{chess}:all lb:{chess}:all:info desc competition
-- @example FCALL_RO lb_inspect 2 lb:{chess}:all lb:{chess}:all:info

local o = redis.call('HMGET', KEYS[2], 'order', 'ranks', 'ties')
if not o[1] then
  if redis.call('TYPE', KEYS[1]).ok ~= 'zset' then return false end
  if KEYS[3] and redis.call('HGET', KEYS[3], 'ranks') == 'dense' then return false end
end
return {redis.call('ZCARD', KEYS[1]), o[1], o[2], o[3]}
