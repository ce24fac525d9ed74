-- A call of the first release passes the board's options. Its first argument names the parts: - or letters of mdf.
-- include: shared/clock.lua leaderboard/shared/write.lua

-- is_info tells today's call for a member called m or f from a legacy call.
local function is_info(key)
  if not key or string.match(key, ':meta$') then return false end
  if string.match(key, ':info$') then return true end
  local o = redis.pcall('HMGET', key, 'order', 'ties', 'expire_at')
  return (o[1] == 'desc' or o[1] == 'asc') and (o[2] == 'name' or o[2] == 'first') and o[3]
end

-- open_legacy opens the board at keys[at]. If it has been through lb_create, it uses the keys that today's calls use.
local function open_legacy(keys, at, parts, o)
  local z = keys[at]
  local info = sibling(z, ':info')
  local b = info and redis.call('HEXISTS', info, 'ties') == 1 and open_board({z, info, z .. ':scores'}, 1) or {z = z}
  if string.match(parts, 'm') then
    at = at + 1
    b.old_meta, b.meta = keys[at], true
  end
  if string.match(parts, 'd') then
    if not b.scores then b.scores, b.counts = keys[at + 1], keys[at + 2] end
    at = at + 2
  end
  if string.match(parts, 'f') and not b.first then b.stamps, b.first = keys[at + 1], true end
  check_parts(b)
  b.high, b.ranks, b.cap = o.order == 'desc', o.mode, o.cap
  return b
end

-- take_options separates the options from the arguments that today's call has too.
local function take_options(args, form)
  local o, rest = {order = 'desc', mode = 'ordinal', cap = 0, expire_at = 0}, {}
  for i = 2, #args do
    if o[form[i - 1] or ''] then o[form[i - 1]] = args[i] else rest[#rest + 1] = args[i] end
  end
  o.cap, o.expire_at = whole(o.cap, 0, 1000000000), whole(o.expire_at, 0, MAX_INT)
  local bad = needs(o.order == 'desc' or o.order == 'asc', 'order must be desc or asc')
    or needs(o.mode == 'ordinal' or o.mode == 'competition' or o.mode == 'dense' and string.match(args[1], 'd'),
      'mode must be ordinal, competition or, with part d, dense')
    or needs(o.cap, 'cap must be a whole number from 0 to 1000000000')
    or needs(o.expire_at and (o.expire_at == 0 or o.expire_at > now_ms()), 'expire_at must be 0 or a time to come')
  return o, rest, bad
end

-- forward runs a legacy call. form names the arguments after parts, and form.rows is where the reply's rows begin.
local function forward(run, keys, args, form)
  local parts = args[1]
  local size = parts == '-' and 1 or 1 + #parts + (string.match(parts, 'd') and 1 or 0)
  local fits = #keys == size or form.several and #keys % size == 0
  if not fits or #args <= (form.least or #form) or is_info(keys[2]) then return run(keys, args) end
  local o, rest, bad = take_options(args, form)
  bad = bad or needs(not rest[form.meta or 0] or string.match(parts, 'm'), 'meta_value needs part m')
  if bad then return bad end
  local boards, seen = {opened = {}, size = 2}, {}
  for at = 1, #keys do
    if seen[keys[at]] then return needs(false, 'a key is named twice') end
    seen[keys[at]] = true
  end
  for at = 1, #keys, size do
    local n = #boards + 1
    boards.opened[n], boards[n], boards[n + 1] = open_legacy(keys, at, parts, o), n, n + 1 -- today's number of keys
  end
  local reply = run(boards, rest)
  if type(reply) ~= 'table' or reply.err then return reply end
  if o.expire_at > 0 and (form.several or reply[1] == 1) then
    for at = 1, #boards, 2 do on_keys(boards.opened[at], 'PEXPIREAT', int(o.expire_at), 'NX') end
  end
  if not form.rows or string.match(parts, 'm') then return reply end
  local narrow = {}
  for i = 1, #reply do
    if i < form.rows or (i - form.rows) % 4 < 3 then narrow[#narrow + 1] = reply[i] end
  end
  return narrow
end

local function legacy_lb_around(run, keys, args)
  return forward(run, keys, args, {'member', 'before', 'after', 'order', 'mode', rows = 3})
end

local function legacy_lb_by_score(run, keys, args)
  return forward(run, keys, args, {'order', 'mode', 'min', 'max', 'limit', rows = 2})
end

local function legacy_lb_merge(run, keys, args)
  return forward(run, keys, args, {'order', 'aggregate', 'weight', several = true})
end

local function legacy_lb_page(run, keys, args)
  return forward(run, keys, args, {'order', 'mode', 'offset', 'count', rows = 2})
end

local function legacy_lb_percentile(run, keys, args)
  return forward(run, keys, {'-', args[1], args[2]}, {'order', 'score'})
end

local function legacy_lb_rank(run, keys, args)
  return forward(run, keys, args, {'member', 'order', 'mode'})
end

local function legacy_lb_ranks_for(run, keys, args)
  return forward(run, keys, args, {'order', 'mode', 'member'})
end

local function legacy_lb_remove(run, keys, args)
  return forward(run, keys, args, {'member'})
end

local function legacy_lb_rollover(run, keys, args)
  return forward(run, keys, args, {'expire', 'top', 'order', least = 1, several = true})
end

local function legacy_lb_score_at(run, keys, args)
  return forward(run, keys, {'-', args[1], args[2]}, {'order', 'percentile'})
end

local function legacy_lb_submit(run, keys, args)
  return forward(run, keys, args, {'member', 'score', 'op', 'order', 'cap', 'expire_at', meta = 4})
end

local function legacy_lb_submit_many(run, keys, args)
  return forward(run, keys, args, {'op', 'order', 'cap', 'expire_at', several = true})
end

local function legacy_lb_top(run, keys, args)
  return forward(run, keys, args, {'order', 'mode', 'count', rows = 2})
end

local function legacy_lb_trim(run, keys, args)
  return forward(run, keys, args, {'order', 'keep', 'limit'})
end
