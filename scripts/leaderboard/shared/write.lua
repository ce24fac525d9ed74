-- Changes of a board that keep its keys in step.
-- include: leaderboard/shared/board.lua shared/protect.lua

-- The fields of a board that name its keys. All but the first three are legacy parts.
local ROLES = {'z', 'info', 'scores', 'old_meta', 'counts', 'stamps'}

-- on_keys runs a command on each key of a board.
local function on_keys(b, command, ...)
  for _, role in ipairs(ROLES) do
    if b[role] then redis.call(command, b[role], ...) end
  end
end

-- get_options reads the arguments of put_options.
local function get_options(b)
  return redis.call('HMGET', b.info, 'order', 'ranks', 'ties', 'cap', 'expire_at')
end

-- put_options writes the options of a board.
local function put_options(b, order, ranks, ties, cap, expire_at)
  redis.call('HSET', b.info, 'order', order, 'ranks', ranks, 'ties', ties, 'cap', int(cap), 'expire_at', int(expire_at))
  if b.parts then redis.call('HSET', b.info, 'parts', b.parts) end
  protect(b.info)
end

-- expire_board sets when the board's keys expire; 0 = never.
local function expire_board(b, at)
  if at > 0 then
    on_keys(b, 'PEXPIREAT', int(at))
  else
    on_keys(b, 'PERSIST')
  end
end

-- count_score notes that one member more (by = 1) or less (by = -1) has the score.
local function count_score(b, score, by)
  if not b.scores then return end
  local s = show(score)
  local hash, field = b.counts or b.info, b.counts and s or 'c:' .. s
  local n = redis.call('HINCRBY', hash, field, by)
  if n <= 0 then
    redis.call('HDEL', hash, field)
    redis.call('ZREM', b.scores, s)
  elseif n == 1 and by == 1 then
    redis.call('ZADD', b.scores, s, s)
    protect(b.scores)
    protect(b.counts)
  end
end

-- put sets a member's score and returns the name it is stored under; old and name are what find returned. A member that
-- keeps its score keeps its place.
local function put(b, member, score, old, name)
  if old == score then return name end
  local former = b.first and name
  if b.first then
    local seq = redis.call('HINCRBY', b.stamps or b.info, b.stamps and '' or 'seq', 1)
    name = string.format('%016.0f:', b.high and MAX_INT - seq or seq) .. member
    redis.call('HSET', b.stamps or b.info, b.stamps and member or 'f:' .. member, name)
    protect(b.stamps)
  else
    name = member
  end
  redis.call('ZADD', b.z, show(score), name)
  protect(b.z)
  count_score(b, score, 1)
  if former then redis.call('ZREM', b.z, former) end -- after adding: a key that becomes empty loses its expiry
  if old then count_score(b, old, -1) end
  return name
end

local function put_meta(b, member, text)
  redis.call('HSET', b.info, 'm:' .. member, text, 'meta', 1)
end

-- take_out removes rows (stored name, score, ...) with all that belongs to them and returns the members.
local function take_out(b, rows)
  local names, members, fields = {}, {}, {}
  for i = 1, #rows, 2 do
    local member = member_of(b, rows[i])
    names[#names + 1] = rows[i]
    members[#members + 1] = member
    if b.meta then fields[#fields + 1] = 'm:' .. member end
    if b.first then fields[#fields + 1] = 'f:' .. member end
    count_score(b, score_of_text(rows[i + 1]), -1)
  end
  if #names > 0 then redis.call('ZREM', b.z, unpack(names)) end
  if #fields > 0 then redis.call('HDEL', b.info, unpack(fields)) end
  if #fields > 0 then remove_from_parts(b, members) end
  return members
end

-- worst reads up to n of the last rows, worst first.
local function worst(b, n)
  return redis.call(b.high and 'ZRANGE' or 'ZREVRANGE', b.z, 0, int(n - 1), 'WITHSCORES')
end

-- refuse_capped returns the error for an operation that needs the scores which a board's cap forgets.
local function refuse_capped(b, what)
  return redis.error_reply('CAPPED ' .. what .. ' needs the scores that the cap of ' .. b.z
    .. ' forgets: create the board with cap 0, and limit its size with lb_trim')
end

-- limits adds the options that only a submission needs, and the number of members. It returns an error if the board cannot take op.
local function limits(b, op)
  b.cap, b.expire_at, b.total = tonumber(b.options[6]) or 0, tonumber(b.options[7]) or 0, board_total(b)
  if (op == 'incr' or op == 'worst') and b.cap > 0 then
    return refuse_capped(b, 'op ' .. op)
  end
end

-- submit applies one score to a board with its limits. op: set, best, worst or incr. It returns applied (bool), the
-- score that stands, the old rank (-1 if the member is new) and the name the member is stored under (nil if it is not
-- on the board). Beyond cap members (0 = any number) the worst leave.
local function submit(b, member, score, op, want_rank)
  local old, name = find(b, member)
  local prev = old and want_rank and rank_of(b, name, old, 'ordinal') or -1
  if op == 'incr' and old then
    score = old + score
  elseif old and op ~= 'set' then
    local better = (b.high and score > old) or (not b.high and score < old)
    if score == old or better ~= (op == 'best') then
      return false, old, prev, name
    end
  end
  if b.cap > 0 and not old and b.total >= b.cap then
    -- A newcomer that only ties the last one came later: it does not get in, and nothing is written.
    local last = score_of_text(worst(b, 1)[2])
    if not ((b.high and score > last) or (not b.high and score < last)) then
      return false, score, prev
    end
  end
  name = put(b, member, score, old, name)
  if b.expire_at > 0 and b.total == 0 then expire_board(b, b.expire_at) end
  b.total = b.total + (old and 0 or 1)
  if b.cap > 0 and b.total > b.cap then
    local gone = take_out(b, worst(b, math.min(b.total - b.cap, 100)))
    b.total = b.total - #gone
    for i = 1, #gone do
      if gone[i] == member then name = nil end
    end
  end
  return true, score, prev, name
end

local function needs_op(op)
  return needs(op == 'set' or op == 'best' or op == 'worst' or op == 'incr', 'op must be set, best, worst or incr')
end
