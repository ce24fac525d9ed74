-- A board is a sorted set of member to score, and a hash info with what a sorted set lacks:
--   order, ranks, ties, cap, expire_at   the options that lb_create keeps
--   meta, m:<member>                     1 if a member has had metadata; the metadata of each
--   seq, f:<member>                      with ties first: the name a member is stored under. It begins with a
--                                        sequence number, so that the sorted set itself breaks ties by time
--   c:<score>                            with dense ranks: how many members have that score
-- Dense ranks need a third key: scores, a sorted set of the distinct scores.
-- A board of the first release has further keys, and parts in info names them: see layout.lua.
-- include: shared/args.lua leaderboard/shared/layout.lua

local STAMP = 17 -- length of the sequence number and the colon

-- all_options reads the fields of info that a reader needs, and then those that only a writer needs.
local function all_options(info)
  return redis.call('HMGET', info, 'order', 'ranks', 'ties', 'meta', 'parts', 'cap', 'expire_at')
end

-- open_board opens the board whose first key is keys[at]. It returns the board and the number of its keys, or nil and
-- an error reply. A board that was never made is empty to a reader, and has no ranks.
local function open_board(keys, at, writes)
  local z, info = keys[at], keys[at + 1]
  if not info then
    return nil, needs(false, 'keys: board info, and scores if its ranks are dense')
  end
  local o = writes and all_options(info) or redis.call('HMGET', info, 'order', 'ranks', 'ties', 'meta', 'parts')
  local b = {z = z, info = info, high = o[1] ~= 'asc', ranks = o[2], first = o[3] == 'first', meta = o[4], options = writes and o}
  if o[1] ~= 'desc' and o[1] ~= 'asc' then -- another hash, such as part m, may have a field order
    b.ranks = nil
    if writes or redis.call('ZCARD', z) > 0 then
      return nil, redis.error_reply('NOBOARD ' .. z .. ' has no options in ' .. info .. ': make the board by lb_create, and pass its info key')
    end
    return b, 2
  end
  if o[5] then attach_parts(b, o[5]) end
  if b.ranks ~= 'dense' then
    return b, 2
  end
  b.scores = b.scores or keys[at + 2]
  if not keys[at + 2] then
    return nil, needs(false, 'keys: the ranks of ' .. z .. ' are dense, so its keys are board info scores')
  end
  return b, 3
end

-- only_board opens the board that a call is about.
local function only_board(keys, writes)
  local b, size = open_board(keys, 1, writes)
  if b and b.ranks and #keys ~= size then
    return nil, needs(false, 'keys: the ranks of ' .. b.z .. ' are not dense, so its keys are board info')
  end
  return b, size
end

-- board_total returns the number of members; it fails if a key has another type, before anything is written.
local function board_total(b)
  if b.scores then redis.call('ZCARD', b.scores) end
  return redis.call('ZCARD', b.z)
end

-- score_of_text reads a score: a number or an infinity. nil if it is neither.
local function score_of_text(s)
  local n = tonumber(s)
  if n and n - n == 0 then
    return n + 0 -- no minus zero
  end
  local lower = string.lower(s or '')
  if lower == 'inf' or lower == '+inf' then return math.huge end
  if lower == '-inf' then return -math.huge end
end

-- show writes a score so that it reads back as the same number.
local function show(score)
  if score == math.huge then return 'inf' end
  if score == -math.huge then return '-inf' end
  return string.format('%.17g', score)
end

local function needs_score(n, name)
  if not n then
    return needs(false, name .. ' must be a number, inf or -inf')
  end
end

local function member_of(b, name)
  return b.first and string.sub(name, STAMP + 1) or name
end

-- find returns a member's score and the name it is stored under, nil if it is absent.
local function find(b, member)
  local name = member
  if b.first then
    name = redis.call('HGET', b.stamps or b.info, b.stamps and member or 'f:' .. member)
  end
  local score = name and redis.call('ZSCORE', b.z, name)
  if score then
    return score_of_text(score), name
  end
end

-- rank_of returns the rank, from 1; ranks is the kind. A caller that has the text of the score passes it as shown.
local function rank_of(b, name, score, ranks, shown)
  if ranks == 'competition' then
    local s = shown or show(score)
    return (b.high and redis.call('ZCOUNT', b.z, '(' .. s, '+inf') or redis.call('ZCOUNT', b.z, '-inf', '(' .. s)) + 1
  elseif ranks == 'dense' then
    return (redis.call(b.high and 'ZREVRANK' or 'ZRANK', b.scores, shown or show(score)) or 0) + 1
  end
  return redis.call(b.high and 'ZREVRANK' or 'ZRANK', b.z, name) + 1
end

-- share_beaten returns the share of the other members whose score is worse than shown, in hundredths of a percent.
local function share_beaten(b, shown, total)
  if total == 1 then return 10000 end
  local bound = '(' .. shown
  local worse = b.high and redis.call('ZCOUNT', b.z, '-inf', bound) or redis.call('ZCOUNT', b.z, bound, '+inf')
  return math.floor(10000 * worse / (total - 1))
end

-- metadata reads the metadata of a run of rows.
local function metadata(b, rows)
  local fields = {}
  for i = 1, #rows, 2 do
    fields[#fields + 1] = 'm:' .. member_of(b, rows[i])
  end
  if b.old_meta then return legacy_metadata(b, fields) end
  return redis.call('HMGET', b.info, unpack(fields))
end

-- add_rows appends rank, member, score and metadata of a run of rows (stored name, score, ...), the first of which is
-- at offset.
local function add_rows(b, reply, rows, offset)
  if #rows == 0 then return reply end
  local meta, first, ranks = b.meta and metadata(b, rows), b.first, b.ranks
  local rank, last, n = 0, nil, #reply
  for i = 1, #rows, 2 do
    local name, score = rows[i], rows[i + 1] -- text: equal scores have equal texts
    if score == '-0' then score = '0' end -- ZUNIONSTORE and other tools can store it
    if ranks == 'ordinal' or last and score ~= last and ranks ~= 'dense' then
      rank = offset + (i + 1) / 2
    elseif not last then
      rank = rank_of(b, name, score_of_text(score), ranks)
    elseif score ~= last then
      rank = rank + 1
    end
    last = score
    reply[n + 1], reply[n + 2], reply[n + 3] = rank, first and string.sub(name, STAMP + 1) or name, score
    reply[n + 4] = meta and meta[(i + 1) / 2] or false
    n = n + 4
  end
  return reply
end

-- range reads rows from..to (from 0) of the board, best first.
local function range(b, from, to)
  return redis.call(b.high and 'ZREVRANGE' or 'ZRANGE', b.z, int(from), int(to), 'WITHSCORES')
end
