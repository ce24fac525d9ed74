#!lua name=array_search
-- ARGREP, which finds the elements of an array by their text.

local module = redis.register_module{name = 'array', version = 80800, category = 'array'}
local check, int64 = module.check, redis.int64
local array = redis.require('array')
local find, lower = redis.lua.string.find, redis.lua.string.lower

local MAX_PREDICATES, MAX_EXPRESSION, SYNTAX = 250, 2048, 'ERR syntax error'

-- Returns the bracket expression that begins at i, or the rest of the pattern if it has no end.
local function bracket_at(pattern, i)
  local j = pattern:match('^%[%^?%]?()', i)
  while j <= #pattern and pattern:sub(j, j) ~= ']' do j = pattern:match('^%[:%a+:%]()', j) or j + 1 end
  return pattern:sub(i, j)
end

local function translate_escape(char)
  check(not char:find('%d'), 'ERR regular expression backreferences are not supported')
  if char == '<' or char == '>' then return '\\b' end
  if char == 'e' then return '\27' end
  return char:find('[^abBdDfnrsStwWx%p]') and char or '\\' .. char
end

-- Converts one of Redis's expressions, which are POSIX extended ones with some escapes, to the syntax of module.regex.
local function translate(pattern)
  local parts, i = {'(?s)'}, 1
  while i <= #pattern do
    local token = pattern:match('^\\Q.-\\E', i) or pattern:match('^\\Q.*', i) or pattern:match('^\\.', i) or pattern:sub(i, i)
    local part = token
    if token == '[' then
      token = bracket_at(pattern, i)
      part = token:gsub('\\', '\\\\')
    elseif token == '{' and pattern:find('^{,%d+}', i) then
      part = '{0'
    elseif #token == 2 and token ~= '\\Q' then
      part = translate_escape(token:sub(2))
    end
    parts[#parts + 1], i = part, i + #token
  end
  return table.concat(parts)
end

-- Returns a function of a value and of that value as the query compares it, which with `nocase` is in lower case.
local function new_test(kind, pattern, nocase)
  if kind == 'RE' then
    check(pattern ~= '', 'ERR regular expression is empty')
    local matches, why = module.regex((nocase and '(?i)' or '') .. translate(pattern))
    return matches or check(false, 'ERR invalid regular expression: ' .. why)
  end
  if nocase then pattern = pattern:lower() end
  if kind == 'EXACT' then return function(_, text) return text == pattern end end
  if kind == 'MATCH' then return function(_, text) return find(text, pattern, 1, true) ~= nil end end
  return function(_, text) return (text ~= '' or pattern == '') and module.match(pattern, text) end -- in Redis, * needs a byte
end

local function parse_limit(word)
  local limit = int64.parse(check(word, SYNTAX))
  check(limit and tostring(limit) == word, 'ERR value is not an integer or out of range')
  check(limit > 0, 'ERR LIMIT must be positive')
  return tonumber(limit)
end

-- Predicates and options may come in any order, and the last of an option counts.
local function parse_query(words)
  local q, predicates, i = {all = false, tests = {}}, {}, 1
  while words[i] do
    local word = words[i]:upper()
    if word == 'AND' or word == 'OR' then
      q.all = word == 'AND'
    elseif word == 'NOCASE' or word == 'WITHVALUES' then
      q[word:lower()] = true
    elseif word == 'LIMIT' then
      q.limit, i = parse_limit(words[i + 1]), i + 1
    else
      check(words[i + 1] and (word == 'EXACT' or word == 'MATCH' or word == 'GLOB' or word == 'RE'), SYNTAX)
      check(#predicates < MAX_PREDICATES, 'ERR too many predicates, maximum is 250')
      check(word ~= 'RE' or #words[i + 1] <= MAX_EXPRESSION, 'ERR regular expression is too long, maximum is 2048 bytes')
      predicates[#predicates + 1], i = {word, words[i + 1]}, i + 1
    end
    i = i + 1
  end
  check(#predicates > 0, SYNTAX)
  for k, p in ipairs(predicates) do q.tests[k] = new_test(p[1], p[2], q.nocase) end
  if #predicates == 1 and not q.nocase then q.only, q.pattern = predicates[1][1], predicates[1][2] end
  return q
end

local function accepts(q, value)
  local tests, all, text = q.tests, q.all, q.nocase and lower(value) or value
  for k = 1, #tests do
    if tests[k](value, text) ~= all then return not all end
  end
  return all
end

-- Returns the first position from `first` on whose value the query accepts, or nil. A single test needs no call of `accepts`.
local function next_match(q, values, first)
  local kind, pattern = q.only, q.pattern
  if kind == 'EXACT' then
    for k = first, #values do
      if values[k] == pattern then return k end
    end
  elseif kind == 'MATCH' then
    for k = first, #values do
      if find(values[k], pattern, 1, true) then return k end
    end
  else
    for k = first, #values do
      if accepts(q, values[k]) then return k end
    end
  end
end

-- Returns false for the highest index, which is not known yet.
local function parse_bound(word) return word == '-' and 0 or word ~= '+' and array.parse_index(word) end

module.command{
  syntax = 'ARGREP key start end predicate pattern [option...]',
  summary = 'Finds array values by EXACT, MATCH, GLOB or RE. Options: more predicates, AND, OR, NOCASE, LIMIT n, WITHVALUES.',
  flags = {'no-writes'},
  callback = function(key, from, to, first, second, rest)
    from, to = parse_bound(from), parse_bound(to)
    local words, found = {first, second}, {}
    for k, word in ipairs(rest or {}) do words[k + 2] = word end
    local q, a = parse_query(words), array.Array.open(key)
    if not a then return found end
    local elements = a:map(1)
    local last = not (from and to) and array.highest(elements)
    local low, high, reverse = array.ordered(from or last, to or last)
    array.each_list(elements, low, high, reverse, false, function(values, rank)
      local k = next_match(q, values, 1)
      while k do
        local index = array.index_reply(array.index_of((elements:at(reverse and rank + 1 - k or rank + k - 1))))
        found[#found + 1] = q.withvalues and {index, values[k]} or index
        if #found == q.limit then return true end
        k = next_match(q, values, k + 1)
      end
    end)
    return found
  end,
}
