-- Runs a script so that it gets the same unpredictable inputs on both servers. The first server records them on a tape. The second
-- runs the same commands, and uses a recorded reply only if its own differs in nothing but time, chance or order.
-- This text is joined into one line, so comments must stand on lines of their own. The function script precedes it.
local real = redis
local input = table.remove(ARGV)
local recordedAt = table.remove(ARGV)
local now = tonumber(table.remove(ARGV))
math.randomseed(tonumber(table.remove(ARGV)))
local replaying = input ~= ''
local tape = replaying and cmsgpack.unpack(input) or {}
local positions, cause, gap, margin, replaced = {}, '', 0, 0, {}
local kinds = KINDS

local function sorted(list)
  local items = {}
  for i, item in ipairs(list) do items[i] = cmsgpack.pack(item) end
  table.sort(items)
  return table.concat(items)
end

-- Reports whether two replies to HGETALL have the same fields. The other one then has this server's values, in its own order.
local function takeOrder(own, other)
  local values = {}
  for i = 1, #own, 2 do values[own[i]] = own[i + 1] end
  for i = 1, #other, 2 do
    other[i + 1] = values[other[i]]
    if not other[i + 1] then return false end
  end
  return true
end

-- Reports whether two times may stand for each other. The caller of the script checks the gap, in milliseconds.
local function near(own, other, unit)
  if type(own) == 'number' and type(other) == 'number' and own >= 0 and other >= 0 then
    gap = math.max(gap, (math.abs(own - other) - 1) * unit + 1)
    return true
  end
  if type(own) ~= 'table' or type(other) ~= 'table' or #own ~= #other then return own == other end
  for i = 1, #own do
    if not near(own[i], other[i], unit) then return false end
  end
  return true
end

-- Reports whether two replies about pending entries differ only in idle times. Those are the third of four fields.
local function sameEntries(own, other)
  if type(own) ~= 'table' or type(other) ~= 'table' or #own ~= #other then return own == other end
  for i = 1, #own do
    local idle = i == 3 and #own == 4 and type(own[3]) == 'number'
    if not (idle and near(own[i], other[i], 1) or not idle and sameEntries(own[i], other[i])) then return false end
  end
  return true
end

-- Returns how close the idle time of any pending entry is to the minimum that a command asks for, in milliseconds from 1.
-- XREADGROUP claims the entries in the order of these times, so there the distances between them count too.
local function idleMargin(name, ...)
  local args, closest = {...}, nil
  local keys, limit = {args[2]}, (name ~= 'xpending' or tostring(args[4]):upper() == 'IDLE') and args[5]
  if name == 'xreadgroup' then
    limit = nil
    for i = 5, #args do
      local word = tostring(args[i]):upper()
      if word == 'CLAIM' then limit = args[i + 1] end
      if word == 'STREAMS' then keys = {unpack(args, i + 1)} break end
    end
  end
  limit = tonumber(limit)
  local function note(distance) closest = math.min(closest or math.huge, math.max(1, math.abs(distance))) end
  for _, key in ipairs(limit and keys or {}) do
    local idle = {}
    for i, entry in ipairs(real.pcall('XPENDING', key, args[3], '-', '+', 1000)) do
      idle[i] = entry[3]
      if limit > 0 then note(entry[3] - limit) end
    end
    table.sort(idle)
    for i = 2, name == 'xreadgroup' and #idle or 0 do note(idle[i] - idle[i - 1]) end
  end
  return closest
end

-- Reports whether SORT leaves elements in the order of a hash table: those of equal weight with BY and ALPHA.
local function hasTies(_, key, ...)
  local args, by, alpha = {...}, nil, false
  for i, arg in ipairs(args) do
    if tostring(arg):upper() == 'BY' then by = args[i + 1] end
    alpha = alpha or tostring(arg):upper() == 'ALPHA'
  end
  if not (by and alpha) or real.pcall('TYPE', key).ok == 'list' then return false end
  local weights = real.pcall('SORT_RO', key, 'BY', by, 'GET', by, 'ALPHA')
  for i = 2, #weights do
    if weights[i] == weights[i - 1] then return true end
  end
end

-- Returns the shortest of a TTL and those of some keys, in milliseconds from 1, or nothing if there is none.
local function shortestTTL(keys, shortest)
  for _, key in ipairs(keys) do
    local ttl = real.pcall('PTTL', key)
    if type(ttl) == 'number' and ttl ~= -1 then shortest = math.min(shortest or math.huge, math.max(1, ttl)) end
  end
  return shortest
end

-- Returns why two replies may differ, or nothing if they may not.
local function explain(kind, own, other)
  local isList = type(own) == 'table'
  if type(own) ~= type(other) or isList and (own.err or other.err) then return end
  if kind == 'internal' then return 'server internals' end
  if kind == 'conditional' then
    gap = math.max(gap, 1)
    return 'time'
  end
  if isList and (#own ~= #other or #own == 0) then return end
  if kind == 'seconds' or kind == 'millis' then return near(own, other, kind == 'seconds' and 1000 or 1) and 'time' end
  if kind == 'random' then return 'randomness' end
  if kind == 'first page' and own[1] == '0' and other[1] == '0' then return sorted(own[2]) == sorted(other[2]) and 'order' end
  if kind == 'first page' or kind == 'scan' then return 'order' end
  if kind == 'pending' then return sameEntries(own, other) and 'time' end
  if kind == 'pairs' then return takeOrder(own, other) and 'order' end
  return kind == 'set' and sorted(own) == sorted(other) and 'order'
end

-- Removes the members that the first server's SPOP chose, if this one could have chosen them.
local function pop(chosen, key, count)
  local members = type(chosen) == 'table' and chosen or {chosen}
  local size = real.pcall('SCARD', key)
  if type(size) ~= 'number' or #members == 0 or #members ~= math.min(size, tonumber(count) or 1) then return false end
  for _, member in ipairs(members) do
    if real.call('SISMEMBER', key, member) == 0 then return false end
  end
  for _, member in ipairs(members) do real.call('SREM', key, member) end
  return true
end

-- Gives a new stream entry the time of the log, unless the stream is past it. An idempotent XADD takes no ID, so on real clocks the
-- stream's last ID is first moved some seconds ahead of both.
local function xadd(call, ...)
  local args, i, given = {...}, 3, {}
  local widths = {NOMKSTREAM = 1, KEEPREF = 1, DELREF = 1, ACKED = 1, MAXLEN = 2, MINID = 2, LIMIT = 2, IDMP = 3, IDMPAUTO = 2}
  while widths[tostring(args[i]):upper()] do
    local option = args[i]:upper()
    local trims = option == 'MAXLEN' or option == 'MINID'
    given[option], i = true, i + widths[option] + (trims and (args[i + 1] == '~' or args[i + 1] == '=') and 1 or 0)
  end
  if args[i] ~= '*' then return call(...) end
  cause = 'time'
  local ahead = not VIRTUAL_TIME and string.format('%.0f', (math.floor(now / 5000000) + 2) * 5000) or nil
  if not (given.IDMP or given.IDMPAUTO) then
    for _, millis in ipairs({recordedAt, string.format('%.0f', math.floor(now / 1000)), ahead}) do
      args[i] = millis .. '-*'
      local id = real.pcall(unpack(args, 1, select('#', ...)))
      if type(id) ~= 'table' then return id end
    end
  elseif ahead then
    if not given.NOMKSTREAM and real.pcall('EXISTS', args[2]) == 0 then
      real.pcall('XGROUP', 'CREATE', args[2], 'verify', '$', 'MKSTREAM')
      real.pcall('XGROUP', 'DESTROY', args[2], 'verify')
    end
    real.pcall('XSETID', args[2], ahead .. '-0')
  end
  return call(...)
end

local function comparesTTL(...)
  for _, arg in ipairs({...}) do
    if tostring(arg):upper():find('^[GL]T$') then return true end
  end
end

-- A module's command declares how its reply varies. The caller of the script checks that, so it gets both replies.
local function intercept(call)
  return function(...)
    local name = tostring((...)):lower()
    local kind = kinds[name]
    if kind == 'conditional' and not comparesTTL(select(4, ...)) then kind = nil end
    if not kind then return call(...) end
    if kind == 'xadd' then return xadd(call, ...) end
    if kind == 'time' then
      cause = 'time'
      return {tostring(math.floor(now / 1000000)), tostring(now % 1000000)}
    end
    local request = name
    for i = 2, select('#', ...) do request = request .. ' ' .. tostring((select(i, ...))) end
    local position = (positions[request] or 0) + 1
    positions[request] = position
    request = position .. request
    local recorded = replaying and tape[request]
    local other = recorded and cmsgpack.unpack(recorded)
    if kind == 'pop' and other and pop(other, select(2, ...)) then
      cause = 'randomness'
      return other
    end
    local closest = recorded and (kind == 'pending' and idleMargin(name, ...) or kind == 'sort' and hasTies(...) and 1)
    local own = call(...)
    if name == 'keys' or name == 'scan' then
      closest = shortestTTL(name == 'scan' and own[2] or own, tape['ttl' .. request])
      tape['ttl' .. request] = closest
    end
    if closest then margin = math.min(closest, margin > 0 and margin or closest) end
    if kind == 'scan' and tostring(({...})[name == 'scan' and 2 or 3]) == '0' then kind = 'first page' end
    local packed = cmsgpack.pack(own)
    tape[request] = packed
    if kind == 'declared' and recorded and recorded ~= packed then
      local words = {...}
      for i, word in ipairs(words) do words[i] = tostring(word) end
      replaced[#replaced + 1] = {words, cmsgpack.unpack(recorded), (cmsgpack.unpack(packed))}
      return other
    end
    local why = recorded and recorded ~= packed and explain(kind, own, other)
    if not why then return own end
    cause = why
    return other
  end
end

local proxy = setmetatable({call = intercept(real.call), pcall = intercept(real.pcall)}, {__index = real})
-- The tail call keeps this line out of the message of error(text, 2).
local result = (function() return script(proxy, rawget(_G, 'server') and proxy) end)()
return {replaying and '' or cmsgpack.pack(tape), cause, gap, margin, replaced, result}
