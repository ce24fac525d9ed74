-- Reads a page of a leaderboard, highest score first. Write scores with ZADD or ZINCRBY.
-- Move up to the function lb_page for shared ranks, first-come ties and members' metadata.
-- @key board (zset)
-- @arg offset (count) rows to skip; the first row has the rank offset + 1
-- @arg count (count) rows to read
-- @reply total (count) members of the board
-- @reply rows[].member (string)
-- @reply rows[].score (number)
local offset, count = tonumber(ARGV[1]) or -1, tonumber(ARGV[2]) or 0
if not (offset >= 0 and count >= 1) then return redis.error_reply('ERR offset must be 0 or more, and count 1 or more') end

local reply = redis.call('ZREVRANGE', KEYS[1], offset, offset + count - 1, 'WITHSCORES')
table.insert(reply, 1, redis.call('ZCARD', KEYS[1]))
return reply
