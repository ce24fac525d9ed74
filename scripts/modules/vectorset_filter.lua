#!lua name=vectorset_filter
-- The FILTER expressions of VSIM. An expression becomes a function of an element's decoded attributes.
-- Its values are numbers, strings, lists and cjson.null. Booleans are the numbers 1 and 0.

local MAX_TOKENS = 4096

local function number(v) return v == true and 1 or tonumber(v) or 0 end
local function truth(v) return v and v ~= 0 and v ~= '' and v ~= cjson.null end

local function equal(a, b)
  if a == cjson.null or b == cjson.null or type(a) == 'string' and type(b) == 'string' then return a == b end
  return number(a) == number(b)
end

local function within(a, b)
  if type(b) == 'string' then return type(a) == 'string' and b:find(a, 1, true) ~= nil end
  for i = 1, type(b) == 'table' and #b or 0 do
    if equal(a, b[i]) then return true end
  end
  return false
end

local POWER, NOT = 6, 7

-- Returns the precedence and the function of a binary operator.
local function operator(name)
  if name == 'or' or name == '||' then return 1, function(a, b) return truth(a) or truth(b) end end
  if name == 'and' or name == '&&' then return 2, function(a, b) return truth(a) and truth(b) end end
  if name == '==' then return 3, equal end
  if name == '!=' then return 3, function(a, b) return not equal(a, b) end end
  if name == 'in' then return 3, within end
  if name == '<' then return 3, function(a, b) return number(a) < number(b) end end
  if name == '<=' then return 3, function(a, b) return number(a) <= number(b) end end
  if name == '>' then return 3, function(a, b) return number(a) > number(b) end end
  if name == '>=' then return 3, function(a, b) return number(a) >= number(b) end end
  if name == '+' then return 4, function(a, b) return number(a) + number(b) end end
  if name == '-' then return 4, function(a, b) return number(a) - number(b) end end
  if name == '*' then return 5, function(a, b) return number(a) * number(b) end end
  if name == '/' then return 5, function(a, b) return number(a) / number(b) end end
  if name == '%' then return 5, function(a, b) return math.fmod(number(a), number(b)) end end
  if name == '**' then return POWER, function(a, b) return number(a) ^ number(b) end end
end

-- A parser p has the text, the position `at`, a count of tokens, and the names of the fields that it has met.
local function expect(p, found)
  if found then return found end
  error({err = 'ERR syntax error in FILTER expression near: ' .. (p.at <= #p.text and p.text:sub(p.at) or p.text):sub(1, 200)})
end

local function take(p, pattern)
  local token, after = p.text:match('^%s*(' .. pattern .. ')()', p.at)
  p.at = after or p.at
  return token
end

-- Reads a number or a string. As in Redis, a backslash protects the next character, and stays in the string.
local function literal(p)
  local quote = take(p, '["\']')
  if not quote then return expect(p, tonumber(take(p, '%-?%d[%d.]*[eE][-+]?%d+') or take(p, '%-?%d[%d.]*') or '')) end
  local first, stop = p.at, p.at - 2
  repeat stop = expect(p, p.text:find('[\\' .. quote .. ']', stop + 2)) until p.text:sub(stop, stop) == quote
  p.at = stop + 1
  return p.text:sub(first, stop - 1)
end

local function constant(p)
  if take(p, 'null%f[%A]') then return cjson.null end
  if not take(p, '%[') then return literal(p) end
  local list = {}
  while not take(p, '%]') do
    list[#list + 1] = literal(p)
    expect(p, take(p, ',') or p.text:find('^%s*%]', p.at))
  end
  return list
end

-- Reads an operand, and then the operators that have at least that precedence.
local function expression(p, least)
  p.tokens = p.tokens + 1
  if p.tokens > MAX_TOKENS then error({err = 'ERR the FILTER expression has more than 4096 operands'}) end
  local result
  local field = take(p, '%.[%w_-]*')
  if field then
    local name = field:sub(2)
    p.fields[#p.fields + 1] = name
    result = function(fields) return fields[name] end
  elseif take(p, '%(') then
    result = expression(p, 1)
    expect(p, take(p, '%)'))
  elseif take(p, '!') or take(p, 'not%f[%A]') then
    local operand = expression(p, NOT)
    result = function(fields) return not truth(operand(fields)) end
  else
    local value = constant(p)
    result = function() return value end
  end
  while true do
    local before = p.at
    local precedence, apply = operator(take(p, '%a+') or take(p, '[<>=!*&|][=*&|]?') or take(p, '[-+/%%]'))
    if not precedence or precedence < least then
      p.at = before
      return result
    end
    local left, right = result, expression(p, precedence == POWER and POWER or precedence + 1)
    result = function(fields) return apply(left(fields), right(fields)) end
  end
end

-- cjson decodes {} and [] alike. So a second look replaces empty objects by this number, which cannot harm a string.
local EMPTY_OBJECT = -1.25e-307

local function has_object(value)
  if type(value) ~= 'table' then return value == EMPTY_OBJECT end
  for key, element in pairs(value) do
    if type(key) == 'string' or has_object(element) then return true end
  end
  return false
end

-- Tells whether a field that has decoded to a table is a list without objects.
local function is_list(json, name, value)
  return not has_object(json:find('{%s*}') and cjson.decode((json:gsub('{%s*}', EMPTY_OBJECT)))[name] or value)
end

-- Returns the position of the quote that ends the JSON string at `at`, or nil.
local function string_end(json, at)
  at = json:find('["\\]', at + 1)
  while at and json:sub(at, at) == '\\' do at = json:find('["\\]', at + 2) end
  return at
end

-- Returns the text of each member of a JSON object, by name. It follows only quotes, brackets and commas, and stops where they end.
local function members(json)
  local texts, depth, name, from = {}, 0, nil, nil
  local at = json:match('^%s*(){')
  while at do
    local mark = json:sub(at, at)
    if mark == '"' then
      local stop = string_end(json, at)
      if not stop then break end
      if not name then name, from = json:sub(at + 1, stop - 1), json:match('^%s*:()', stop + 1) end
      at = stop
    elseif mark == '{' or mark == '[' then
      depth = depth + 1
    elseif depth > 1 then
      if mark ~= ',' then depth = depth - 1 end
    else
      if not from then break end
      texts[name], name, from = texts[name] or json:sub(from, at - 1), nil, nil
      if mark ~= ',' then break end
    end
    at = json:find('[]["{},]', at + 1)
  end
  return texts
end

-- Returns a JSON object with only the named members of one that cjson refuses, so that the others cannot fail a filter. cjson also
-- refuses half a surrogate pair, which a string that was cut within an emoji has. As in Redis, that escape only loses its backslash.
local function only(json, names)
  local texts, kept = members(json), {}
  for _, name in ipairs(names) do
    local text = texts[name]
    if text and not pcall(cjson.decode, text) then text = text:gsub('\\\\', '\\u005c'):gsub('\\(u[dD][89a-fA-F])', '%1') end
    if text then kept[#kept + 1], texts[name] = '"' .. name .. '":' .. text, nil end
  end
  return '{' .. table.concat(kept, ',') .. '}'
end

-- Returns a function that tests the JSON text of attributes. They fail it if a field that it names is missing, or has an object.
local function compile(text)
  local p = {text = text, at = 1, tokens = 0, fields = {}}
  local evaluate, names = expression(p, 1), p.fields
  expect(p, text:find('^%s*$', p.at))
  return function(json)
    if not json then return false end
    local decoded, fields = pcall(cjson.decode, json)
    if not decoded then
      json = only(json, names)
      decoded, fields = pcall(cjson.decode, json)
    end
    for i = 1, #names do
      if not decoded or type(fields) ~= 'table' then return false end
      local v = fields[names[i]]
      if v == nil or type(v) == 'table' and not is_list(json, names[i], v) then return false end
    end
    return truth(evaluate(fields))
  end
end

redis.export{compile = compile}
