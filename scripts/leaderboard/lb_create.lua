#!lua
-- @name lb_create
-- @purpose Create a leaderboard, or change the options of an existing one.
-- @key board (zset) member to score, no TTL unless expire_at says so
-- @key info (hash) the board's options and metadata, no TTL unless expire_at says so
-- @key [scores] (zset) the distinct scores, for a board with dense ranks, no TTL unless expire_at says so
-- @arg [order=desc] (desc|asc) desc: the highest score has rank 1
-- @arg [ranks=ordinal] (ordinal|competition|dense) scores 9 7 7 5 have ranks 1234, 1224 or 1223
-- @arg [ties=name] (name|first) tie-break for equal scores: by member name, or by which reached the score first
-- @arg [cap=0] (count) maximum members, 0 = unlimited. The lowest-ranked lose their scores, so the board refuses incr and worst
-- @arg [expire_at=0] (ms) Unix time at which the board expires; 0 = never
-- @arg [replace=1] (bool) false: an existing board keeps its options, and a plain sorted set its TTL unless expire_at is set
-- @reply made (bool) false: it already existed
-- @error CONFLICT a board with members would get another order, other ties, or gain or lose dense ranks; or scores is in use
-- @change cap applies from the next score, and removes up to 100 members per call. expire_at applies at once. Ordinal and competition
-- @change ranks can replace each other. Order, ties and dense ranks can change only while the board is empty.
-- @complexity O(1)
-- @flags none
-- @auxiliary
-- @since 0.1.0
-- @example FCALL lb_create 2 lb:{chess}:all lb:{chess}:all:info desc competition
-- include: shared/clock.lua leaderboard/shared/write.lua

local order, ranks, ties = ARGV[1] or 'desc', ARGV[2] or 'ordinal', ARGV[3] or 'name'
local cap, expire_at = whole(ARGV[4] or 0, 0, 1000000000), whole(ARGV[5] or 0, 0, MAX_INT)
local replace = whole(ARGV[6] or 1, 0, 1)
local bad = needs(order == 'desc' or order == 'asc', 'order must be desc or asc') or needs(replace, 'replace must be 0 or 1')
  or needs(ranks == 'ordinal' or ranks == 'competition' or ranks == 'dense', 'ranks must be ordinal, competition or dense')
  or needs(ties == 'name' or ties == 'first', 'ties must be name or first')
  or needs(cap, 'cap must be a whole number from 0 to 1000000000')
  or needs(expire_at and (expire_at == 0 or expire_at > now_ms()), 'expire_at must be 0 or a time to come (ms since 1970)')
  or needs(#KEYS == (ranks == 'dense' and 3 or 2), 'keys: board info, and scores if ranks are dense')
if bad then return bad end

local b = {z = KEYS[1], info = KEYS[2], scores = KEYS[3]}
local old = redis.call('HMGET', b.info, 'order', 'ranks', 'ties', 'parts')
if old[1] and replace == 0 then return 0 end
local parts = old[4] or find_parts(b.z, old[1])
if parts then attach_parts(b, parts) end
if board_total(b) > 0 then -- a plain sorted set becomes a board as it is
  local dense, first = old[2] == 'dense', old[3] == 'first'
  if b.counts then dense = ranks == 'dense' end -- these are kept for every kind of ranks
  if b.stamps and not old[1] then first = true end
  if old[1] and old[1] ~= order or dense ~= (ranks == 'dense') or first ~= (ties == 'first') then
    return redis.error_reply('CONFLICT the board has members and other options: '
      .. (old[1] and table.concat(old, ' ', 1, 3) or parts and 'its legacy parts are ' .. parts or 'it is a plain sorted set'))
  end
  if (parts or replace == 0) and not old[1] and expire_at == 0 then expire_at = math.max(0, redis.call('PEXPIRETIME', b.z)) end
elseif b.scores and redis.call('ZCARD', b.scores) > 0 and old[2] ~= 'dense' then
  return redis.error_reply('CONFLICT ' .. b.scores .. ' is in use, perhaps by another board')
end
put_options(b, order, ranks, ties, cap, expire_at)
expire_board(b, expire_at)
return old[1] and 0 or 1
