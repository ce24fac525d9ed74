#!lua name=tairzset
-- A port of TairZset: a sorted set whose members have several scores, written as 3#1#2. It exchanges values with the C module.

local module = redis.register_module{name = 'tairzset', version = 1, category = 'tairzset'}
local check, pairs, ipairs = module.check, redis.lua.pairs, redis.lua.ipairs
local BAD_SCORE, BAD_RANGE = 'ERR score is not a valid format', 'ERR value is out of range'
local NOT_INTEGER = 'ERR value is not an integer or out of range'
local MAX_SCORES = 255
local READ, WRITE, REMOVE = {'no-writes', 'fast'}, {'verbatim'}, {'verbatim', 'allow-oom'}

local function parse(text, problem)
  local scores = module.numbers(text, '#')
  check(scores and #scores <= MAX_SCORES, problem)
  return scores
end

local FORMATS = {'%.17g', '%.17g#%.17g', '%.17g#%.17g#%.17g'}

local function format(scores)
  return string.format(FORMATS[#scores] or '%.17g' .. string.rep('#%.17g', #scores - 1), unpack(scores))
end

-- A row keeps the text of its scores, so that a range goes straight into the reply.
local function put(set, member, scores)
  local text = format(scores)
  return set.rows:set(member, text, scores), text
end

local function compare(a, b)
  for i = 1, #a do
    if a[i] ~= b[i] then return a[i] < b[i] and -1 or 1 end
  end
  return 0
end

local Set = module.type{
  name = 'tairzset_', version = 1,
  fields = {'width'}, -- scores per member
  tables = {rows = {columns = {'member:string', 'text:string', 'scores:numbers'}, key = 'member', indexes = {order = {'scores'}}}},
  rdb = {
    version = 0,
    save = function(set, write)
      local order, items = set.rows.order, 's' .. string.rep('d', set.width)
      write('ii', set.rows:count(), set.width)
      for rank = set.rows:count(), 1, -1 do
        local member, _, scores = order:at(rank)
        write(items, member, unpack(scores))
      end
    end,
    load = function(set, read)
      local count, width = read('ii')
      check(width >= 1 and width <= MAX_SCORES, BAD_SCORE)
      set.width = width
      local doubles = string.rep('d', width)
      for _ = 1, count do check(put(set, read('s'), {read(doubles)}), 'a member is repeated') end
    end,
  },
}

local function delete_if_empty(set)
  if set.rows:count() == 0 then set:delete() end
end

-- The reply for the members between two ranks, from 1.
local function slice(set, first, last, reverse, with_scores)
  if not set or first > last then return {} end
  if with_scores then return set.rows.order:slice(first, last, reverse, 'member', 'text'):flat() end
  return set.rows.order:slice(first, last, reverse, 'member')
end

-- Adding

local function open_to_add(key, width, create)
  local set = Set.open(key)
  if not set and create then
    set = Set.create(key)
    set.width = width
  end
  check(not set or set.width == width, BAD_SCORE)
  return set
end

local function increment(key, member, scores, nx, xx)
  local set = open_to_add(key, #scores, not xx)
  if not set then return nil end
  local text, old = set.rows:get(member)
  if old and nx or not old and xx then return nil end
  for i = 1, old and #old or 0 do
    scores[i] = scores[i] + old[i]
    check(scores[i] == scores[i], 'ERR resulting score is not a number (NaN)')
  end
  if old and compare(old, scores) == 0 then return text end
  return select(2, put(set, member, scores))
end

module.command{
  syntax = 'EXZADD key [NX] [XX] [CH] [INCR] (score member)...',
  summary = 'Adds members, or sets their scores.',
  flags = WRITE, errors = {arity = 'ERR syntax error'},
  callback = function(key, nx, xx, ch, incr, scores, members)
    check(not (nx and xx), 'ERR XX and NX options at the same time are not compatible')
    check(not incr or #members == 1, 'ERR INCR option supports a single increment-element pair')
    for i = 1, #scores do
      scores[i] = parse(scores[i], BAD_SCORE)
      check(#scores[i] == #scores[1], BAD_SCORE)
    end
    if incr then return increment(key, members[1], scores[1], nx, xx) end
    local set, count = open_to_add(key, #scores[1], not xx), 0
    for i = 1, set and #members or 0 do
      local _, old = set.rows:get(members[i])
      if old and not nx and compare(old, scores[i]) ~= 0 or not old and not xx then
        if put(set, members[i], scores[i]) or ch then count = count + 1 end
      end
    end
    return count
  end,
}

module.command{
  syntax = 'EXZINCRBY key increment member',
  summary = 'Adds to the scores of a member, and returns them.',
  flags = WRITE,
  callback = function(key, text, member) return increment(key, member, parse(text, BAD_SCORE)) end,
}

-- Single members

module.command{
  syntax = 'EXZREM key member...',
  summary = 'Removes members, and returns how many existed.',
  flags = REMOVE,
  callback = function(key, members)
    local set, removed = Set.open(key), 0
    if not set then return 0 end
    for i = 1, #members do
      if set.rows:delete(members[i]) then removed = removed + 1 end
    end
    delete_if_empty(set)
    return removed
  end,
}

module.command{
  syntax = 'EXZCARD key',
  summary = 'Returns the number of members.',
  flags = READ,
  callback = function(key)
    local set = Set.open(key)
    return set and set.rows:count() or 0
  end,
}

module.command{
  syntax = 'EXZSCORE key member',
  summary = 'Returns the scores of a member.',
  flags = READ,
  callback = function(key, member)
    local set = Set.open(key)
    return set and (set.rows:get(member))
  end,
}

module.command{
  syntax = 'EXZMSCORE key member...',
  summary = 'Returns the scores of several members.',
  flags = READ,
  callback = function(key, members)
    local set = Set.open(key)
    for i = 1, #members do members[i] = set and set.rows:get(members[i]) or module.null end
    return members
  end,
}

for name, reverse in pairs{EXZRANK = false, EXZREVRANK = true} do
  module.command{
    syntax = name .. ' key member [WITHSCORE]',
    summary = 'Returns the rank of a member, from 0.',
    flags = READ,
    callback = function(key, member, with_score)
      local set = Set.open(key)
      local rank = set and set.rows.order:rank(member)
      if not rank then return nil end
      rank = reverse and set.rows:count() - rank or rank - 1
      return with_score and {rank, (set.rows:get(member))} or rank
    end,
  }
  module.command{
    syntax = name .. 'BYSCORE key score',
    summary = 'Returns the rank at which these scores would be inserted.',
    flags = READ,
    callback = function(key, text)
      local set, scores = Set.open(key), module.numbers(text, '#')
      if not set or not scores then return nil end
      check(#scores == set.width, BAD_SCORE)
      local below = set.rows.order:first(scores) - 1
      return reverse and set.rows:count() - below or below
    end,
  }
end

-- Ranges. Each of these three functions returns the set, and the first and the last rank, from 1.

local function by_rank(key, start, stop)
  local set = Set.open(key)
  local n = set and set.rows:count() or 0
  return set, math.max(start < 0 and n + start or start, 0) + 1, math.min(stop < 0 and n + stop + 1 or stop + 1, n)
end

local function score_bound(text)
  local open = string.byte(text) == 40 -- (
  return parse(open and string.sub(text, 2) or text, 'ERR min or max is not a float'), open
end

local function by_score(key, min, max)
  local low, above = score_bound(min)
  local high, below = score_bound(max)
  local set = Set.open(key)
  if not set then return nil, 1, 0 end
  check(#low == set.width and #high == set.width, BAD_SCORE)
  local order = set.rows.order
  return set, above and order:last(low) + 1 or order:first(low), below and order:first(high) - 1 or order:last(high)
end

-- Returns the number of members below a bound such as [a, or with `through` not above it. All must have the same scores.
local function lex_rank(set, bound, through)
  if bound == '-' or bound == '+' then return bound == '+' and set.rows:count() or 0 end
  local order = set.rows.order
  local _, _, scores = order:at(1)
  if through == (bound:sub(1, 1) == '[') then return order:last(scores, bound:sub(2)) end
  return order:first(scores, bound:sub(2)) - 1
end

local function by_lex(key, min, max)
  for _, bound in ipairs{min, max} do
    check(bound == '-' or bound == '+' or bound:find('^[[(]'), 'ERR min or max not valid string range item')
  end
  local set = Set.open(key)
  if not set or set.rows:count() == 0 then return nil, 1, 0 end
  return set, lex_rank(set, min, false) + 1, lex_rank(set, max, true)
end

local function page(reverse, with_scores, offset, limit, set, first, last)
  if reverse and set then first, last = set.rows:count() + 1 - last, set.rows:count() + 1 - first end
  if offset then
    first = offset < 0 and last + 1 or first + offset
    if limit >= 0 then last = math.min(last, first + limit - 1) end
  end
  return slice(set, first, last, reverse, with_scores)
end

local RANK_ERRORS, LIMIT_ERRORS = {start = BAD_RANGE, stop = BAD_RANGE}, {offset = BAD_RANGE, limit = BAD_RANGE}

for name, reverse in pairs{EXZRANGE = false, EXZREVRANGE = true} do
  local bounds = reverse and ' key max min' or ' key min max'
  module.command{
    syntax = name .. ' key start:integer stop:integer [WITHSCORES]',
    summary = 'Returns the members between two ranks.',
    flags = {'no-writes'}, errors = RANK_ERRORS,
    callback = function(key, start, stop, with_scores)
      local set, first, last = by_rank(key, start, stop)
      return slice(set, first, last, reverse, with_scores)
    end,
  }
  module.command{
    syntax = name .. 'BYSCORE' .. bounds .. ' [WITHSCORES] [LIMIT offset:integer limit:integer]',
    summary = 'Returns the members between two scores.',
    flags = {'no-writes'}, errors = LIMIT_ERRORS,
    callback = function(key, from, to, with_scores, offset, limit)
      return page(reverse, with_scores, offset, limit, by_score(key, reverse and to or from, reverse and from or to))
    end,
  }
  module.command{
    syntax = name .. 'BYLEX' .. bounds .. ' [LIMIT offset:integer limit:integer]',
    summary = 'Returns the members between two names.',
    flags = {'no-writes'}, errors = LIMIT_ERRORS,
    callback = function(key, from, to, offset, limit)
      return page(reverse, false, offset, limit, by_lex(key, reverse and to or from, reverse and from or to))
    end,
  }
end

for name, range in pairs{EXZCOUNT = by_score, EXZLEXCOUNT = by_lex} do
  module.command{
    syntax = name .. ' key min max',
    summary = 'Returns the number of members in a range.',
    flags = READ,
    callback = function(key, min, max)
      local _, first, last = range(key, min, max)
      return math.max(last - first + 1, 0)
    end,
  }
end

for by, range in pairs{RANK = by_rank, SCORE = by_score, LEX = by_lex} do
  module.command{
    syntax = 'EXZREMRANGEBY' .. by .. (by == 'RANK' and ' key start:integer stop:integer' or ' key min max'),
    summary = 'Removes the members in a range, and returns how many.',
    flags = REMOVE, errors = by == 'RANK' and RANK_ERRORS or nil,
    callback = function(key, min, max)
      local set, first, last = range(key, min, max)
      if first > last then return 0 end
      local removed = set.rows.order:delete(first, last)
      delete_if_empty(set)
      return removed
    end,
  }
end

-- Popping

local function pop(set, count, highest)
  local popped = slice(set, 1, count, highest, true)
  if count > 0 then set.rows.order:delete(highest and -count or 1, highest and -1 or count) end
  delete_if_empty(set)
  return popped
end

for side, highest in pairs{MIN = false, MAX = true} do
  module.command{
    syntax = 'EXZPOP' .. side .. ' key [count:integer]',
    summary = 'Removes and returns the members at one end.',
    flags = REMOVE, errors = {count = NOT_INTEGER},
    callback = function(key, count)
      check(not count or count >= 0, NOT_INTEGER)
      local set = Set.open(key)
      return set and pop(set, count or 1, highest) or {}
    end,
  }
  module.command{
    syntax = 'EXBZPOP' .. side .. ' key [[other:key...] timeout:number]',
    summary = 'Removes and returns the member at one end of the first set that has one, or waits.',
    flags = {'blocking', 'fifo', 'allow-oom'}, errors = {timeout = 'ERR timeout is not an float or out of range'},
    callback = function(first, others, timeout)
      -- The C module replicates this command without its timeout.
      check(timeout or module.from_primary(), "ERR wrong number of arguments for 'exbzpop" .. side:lower() .. "' command")
      check(not timeout or timeout >= 0, 'ERR timeout is negative')
      for i = 0, others and #others or 0 do
        local key = i == 0 and first or others[i]
        local set = (module.woken() and Set.find or Set.open)(key) -- a client that waits ignores a key of another type
        if set and set.rows:count() > 0 then
          module.replicate('EXZPOP' .. side, key)
          return {key, unpack(pop(set, 1, highest):list())}
        end
      end
      return timeout and module.block(timeout)
    end,
  }
end

-- Sampling and scanning

module.command{
  syntax = 'EXZRANDMEMBER key [count:integer [WITHSCORES]]',
  summary = 'Returns random members. With a negative count they may repeat.',
  flags = {'no-writes'}, errors = {count = NOT_INTEGER},
  callback = function(key, count, with_scores)
    local set = Set.open(key)
    local n = set and set.rows:count() or 0
    if not count then return n > 0 and set.rows.order:at(math.random(n)) or nil end
    if count >= n or n == 0 then return slice(set, 1, n, false, with_scores) end
    local reply, swapped = {}, {}
    for i = 1, math.abs(count) do
      local rank = math.random(count < 0 and 1 or i, n)
      if count > 0 then rank, swapped[rank] = swapped[rank] or rank, swapped[i] or i end -- a shuffle of only the ranks that it draws
      local member, text = set.rows.order:at(rank)
      reply[#reply + 1] = member
      if with_scores then reply[#reply + 1] = text end
    end
    return reply
  end,
}

module.command{
  syntax = 'EXZSCAN key cursor:integer [MATCH pattern] [COUNT count:integer]',
  summary = 'Iterates over members and their scores, like ZSCAN.',
  flags = {'no-writes'}, errors = {cursor = 'ERR invalid cursor', count = NOT_INTEGER},
  callback = function(key, cursor, pattern, count)
    check(cursor >= 0, 'ERR invalid cursor')
    local set, found = Set.open(key), {}
    if not set then return {'0', found} end
    check(not count or count > 0, 'ERR syntax error')
    local next_cursor, members = set.rows:scan(cursor, count or 10)
    for _, member in ipairs(members) do
      if not pattern or module.match(pattern, member) then found[#found + 1], found[#found + 2] = member, set.rows:get(member) end
    end
    return {tostring(next_cursor), found}
  end,
}

-- Unions, intersections and differences

local function without_nan(x) return x == x and x or 0 end

local function aggregate(total, scores, how)
  if how == 'MIN' or how == 'MAX' then return compare(total, scores) == (how == 'MIN' and 1 or -1) and scores or total end
  for i = 1, #total do total[i] = without_nan(total[i] + scores[i]) end
  return total
end

-- Returns the weighted scores of a member in a source, or nil.
local function weighted(source, member)
  local scores = source.set and select(2, source.set.rows:get(member))
  for i = 1, scores and #scores or 0 do scores[i] = without_nan(scores[i] * source.weight) end
  return scores
end

local function open_sources(operation, keys, weights)
  check(not weights or #weights == #keys, 'ERR syntax error')
  local sources, width = {}, nil
  for i, key in ipairs(keys) do
    local set = Set.open(key)
    width = width or set and set.width
    check(not set or set.width == width, BAD_SCORE)
    sources[i] = {set = set, weight = weights and weights[i] or 1, size = set and set.rows:count() or 0, position = i}
  end
  if operation ~= 'DIFF' then -- the order of additions decides their rounding
    table.sort(sources, function(a, b) return a.size < b.size or a.size == b.size and a.position < b.position end)
  end
  return sources, width
end

-- Returns the members of the result, and their scores by name.
local function combine(operation, sources, how, limit)
  local members, totals = {}, {}
  for first = 1, operation == 'UNION' and #sources or 1 do
    for _, member in ipairs(sources[first].set and sources[first].set.rows:keys() or {}) do
      local total = weighted(sources[first], member)
      if totals[member] then total = aggregate(totals[member], total, how) end
      for i = 2, operation == 'UNION' and 0 or #sources do
        local scores = weighted(sources[i], member)
        if operation == 'INTER' then total = scores and aggregate(total, scores, how) elseif scores then total = nil end
        if not total then break end
      end
      if total and not totals[member] then members[#members + 1] = member end
      totals[member] = total
      if #members == limit then break end
    end
  end
  return members, totals
end

local NO_KEYS = 'ERR at least 1 input key is needed'
local COMBINE_ERRORS = {numkeys = NO_KEYS, weight = 'ERR weight value is not a float', how = 'ERR syntax error'}

for _, operation in ipairs{'UNION', 'INTER', 'DIFF'} do
  local options = operation == 'DIFF' and '' or ' [WEIGHTS weight:number...] [AGGREGATE how:SUM|MIN|MAX]'
  local errors = operation == 'DIFF' and {numkeys = NO_KEYS} or COMBINE_ERRORS
  module.command{
    syntax = 'EXZ' .. operation .. ' numkeys:count key... [WITHSCORES]' .. options,
    summary = 'Combines sets, and returns the result.',
    flags = {'no-writes'}, errors = errors,
    callback = function(keys, with_scores, weights, how)
      local members, totals = combine(operation, open_sources(operation, keys, weights), how)
      table.sort(members, function(a, b)
        local order = compare(totals[a], totals[b])
        return order < 0 or order == 0 and a < b
      end)
      if not with_scores then return members end
      local reply = {}
      for i, member in ipairs(members) do reply[2 * i - 1], reply[2 * i] = member, format(totals[member]) end
      return reply
    end,
  }
  module.command{
    syntax = 'EXZ' .. operation .. 'STORE destination:writekey numkeys:count source:readkey...' .. options,
    summary = 'Combines sets, stores the result, and returns its size.',
    flags = WRITE, errors = errors,
    callback = function(destination, keys, weights, how)
      local sources, width = open_sources(operation, keys, weights)
      local members, totals = combine(operation, sources, how)
      local old, other_type = Set.find(destination)
      if old then old:delete() elseif other_type then redis.call('DEL', destination) end
      local set = open_to_add(destination, width, #members > 0)
      for _, member in ipairs(members) do put(set, member, totals[member]) end
      return #members
    end,
  }
end

module.command{
  syntax = 'EXZINTERCARD numkeys:count key... [LIMIT limit:integer]',
  summary = 'Returns the size of an intersection, up to a limit.',
  flags = {'no-writes'}, errors = {numkeys = NO_KEYS, limit = "ERR LIMIT can't be negative"},
  callback = function(keys, limit)
    check(not limit or limit >= 0, "ERR LIMIT can't be negative")
    return #combine('INTER', open_sources('INTER', keys), 'MIN', limit ~= 0 and limit or nil)
  end,
}
