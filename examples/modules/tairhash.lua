#!lua name=tairhash
-- A hash whose fields have versions and expire. It is a port of the C module TairHash, with which it exchanges values and replicated
-- commands. Unlike the original, it refuses an option that is given twice, and shortens expiry times beyond 2^53 ms.

local module = redis.register_module{name = 'tairhash', version = 1, category = 'tairhash'}
local check, int64 = module.check, redis.int64
local count_expired = module.counter{name = 'expired_fields'}

local SYNTAX, STALE = 'ERR syntax error', 'ERR update version is stale'
local NO_INTEGER, NO_FLOAT = 'ERR value is not an integer', 'ERR value is not an float'
local OVERFLOW, CROSSED = 'ERR increment or decrement would overflow', 'ERR min value is bigger than max value'
local INTEGER_BOUND = 'ERR min or max is specified, but value is not an integer'
local FLOAT_BOUND = 'ERR min or max is specified, but value is not a float'
local NEVER = 2 ^ 53 -- as an expiry, it sorts last
local BATCH = 200 -- fields that one wake-up removes

local function wrong_arity(name) return "ERR wrong number of arguments for '" .. name:lower() .. "' command" end

local function schedule(hash)
  local _, _, _, first = hash.rows.expiring:at(1)
  hash:wake_at(first and first < NEVER and first or nil)
end

-- Ends a removal. The original keeps an empty hash while it applies its primary's commands, and gets a DEL if that stays empty.
local function finish(hash, key, replicated)
  if hash.rows:count() > 0 or replicated then return schedule(hash) end
  hash:delete()
  module.replicate('DEL', key)
end

local Hash = module.type{
  name = 'tairhash-',
  tables = {rows = {
    columns = {'field:string', 'value:string', 'version:int64', 'expiry:integer'}, key = 'field', indexes = {expiring = {'expiry'}},
  }},
  wake = function(hash, now, key)
    local expiring = hash.rows.expiring
    local due = math.min(expiring:last(now), BATCH)
    if due > 0 then
      local fields, channel = expiring:slice(1, due, false, 'field'):list(), 'tairhash@' .. module.db() .. '@' .. key .. '__:expired'
      count_expired(expiring:delete(1, due))
      module.replicate('EXHDEL', key, unpack(fields))
      for _, field in ipairs(fields) do redis.call('PUBLISH', channel, field) end
    end
    finish(hash, key)
  end,
  rdb = {
    version = 0,
    save = function(hash, write)
      local expiring = hash.rows.expiring
      write('nk', hash.rows:count())
      for rank = 1, hash.rows:count() do
        local field, value, version, expiry = expiring:at(rank)
        local high, low = version:halves()
        write('sqes', field, high, low, expiry < NEVER and expiry or 0, value)
      end
    end,
    load = function(hash, read)
      local rows = hash.rows
      for _ = 1, (read('ns')) do -- the string is the name of the key
        local field, version_high, version_low, high, low, value = read('sqqs')
        local expiry = high >= 2 ^ 31 and 1 or math.min(high * 2 ^ 32 + low, NEVER - 1) -- a negative one has passed
        check(rows:set(field, value, int64.from_halves(version_high, version_low), expiry > 0 and expiry or NEVER), 'ERR repeated field')
      end
      schedule(hash)
    end,
  },
}

-- Returns a field's value, version and expiry. A replica shows no field that has expired, but its primary's commands must still find it.
local function get(hash, field)
  if not hash then return nil end
  local value, version, expiry = hash.rows:get(field)
  if not value or expiry < NEVER and expiry <= module.now() and not module.from_primary() then return nil end
  return value, version, expiry
end

-- Stores a field. A replica gets its new state, which depends on neither its clock nor the old state.
local function put(hash, key, field, value, version, expiry)
  hash.rows:set(field, value, version, expiry)
  if expiry < NEVER then
    module.replicate('EXHSET', key, field, value, 'ABS', version, 'PXAT', expiry)
  elseif version > 0 then
    module.replicate('EXHSET', key, field, value, 'ABS', version)
  else -- ABS refuses 0
    module.replicate('EXHDEL', key, field)
    module.replicate('EXHSETNX', key, field, value)
  end
  if expiry < NEVER or hash:deadline() then schedule(hash) end
end

-- Groups of options, and the functions that read them. Numbers arrive as text, so that a call with two faults gets the original's error.

local EXPIRY = '[EX ex | PX px | EXAT exat | PXAT pxat | KEEPTTL]'
local VERSION = '[VER ver | ABS abs | GT gt]'

local function at_least(least, text)
  local n = module.integer(text)
  return check(n and n >= least and n, SYNTAX)
end

-- Converts a time in a unit of milliseconds, counted from start, to a Unix time. 0 has always passed.
local function unix_time(text, unit, start)
  local time = at_least(0, text)
  if time == 0 then return 1 end
  check(time <= (int64.max - start) / unit, 'ERR invalid expire time')
  local at = time * unit + start
  return at < NEVER and tonumber(at) or NEVER - 1
end

-- Returns the expiry that the options name, or nil.
local function new_expiry(o)
  local time = o.ex or o.px or o.exat or o.pxat
  return time and unix_time(time, (o.ex or o.exat) and 1000 or 1, (o.ex or o.px) and module.now() or 0)
end

local function increment(version)
  check(version ~= int64.max, 'ERR version would overflow')
  return (version or 0) + 1
end

-- Returns the function that gives a field's next version. That takes nil for a new field, which meets every condition.
local function versioning(o)
  if not (o.ver or o.abs or o.gt) then return increment end
  local expected, above = at_least(0, o.ver or '0'), o.gt and at_least(1, o.gt)
  local given = above or o.abs and at_least(1, o.abs)
  return function(version)
    check(not version or (expected == 0 or expected == version) and (not above or above > version), STALE)
    return given or increment(version)
  end
end

-- Writes.

module.command{
  syntax = 'EXHSET key field value',
  options = {EXPIRY, VERSION, '[NX|XX]'},
  summary = 'Sets a field. Returns 1 if it is new, 0 if it existed, and -1 if NX or XX forbids that.',
  flags = {'no-repeats'},
  callback = function(key, field, value, o)
    local hash, at, next_version = Hash.open(key), new_expiry(o), versioning(o)
    local old, version, expiry = get(hash, field)
    if old and o.nx or not old and o.xx then return -1 end
    put(hash or Hash.create(key), key, field, value, next_version(version), at or o.keepttl and expiry or NEVER)
    return old and 0 or 1
  end,
}

module.command{
  syntax = 'EXHSETNX key field value',
  summary = 'Sets a field that does not exist, with the version 0.',
  callback = function(key, field, value)
    local hash = Hash.open(key)
    if get(hash, field) then return 0 end
    put(hash or Hash.create(key), key, field, value, 0, NEVER)
    return 1
  end,
}

module.command{
  syntax = 'EXHMSET key (field value)...',
  summary = 'Sets fields, and keeps their expiry.',
  errors = {arity = wrong_arity('EXHMSET')},
  callback = function(key, fields, values)
    local hash = Hash.open(key) or Hash.create(key)
    for i, field in ipairs(fields) do
      local _, version, expiry = get(hash, field)
      put(hash, key, field, values[i], increment(version), expiry or NEVER)
    end
    return module.OK
  end,
}

module.command{
  syntax = 'EXHMSETWITHOPTS key (field value version seconds)...',
  summary = 'Sets fields with a TTL, if each has its version or is new. The version 0 matches any.',
  errors = {arity = wrong_arity('EXHMSETWITHOPTS')},
  callback = function(key, fields, values, expected, seconds)
    local hash, expiries, versions = Hash.open(key) or Hash.create(key), {}, {}
    for i, field in ipairs(fields) do
      local wanted = at_least(0, expected[i])
      expiries[i] = unix_time(seconds[i], 1000, module.now())
      local _, version = get(hash, field)
      check(not version or wanted == 0 or wanted == version, STALE)
      versions[field] = version
    end
    for i, field in ipairs(fields) do
      versions[field] = increment(versions[field])
      put(hash, key, field, values[i], versions[field], expiries[i])
    end
    return module.OK
  end,
}

-- parse(text, message) returns a number. add(old, increment, min, max) returns the sum, or nothing if that is out of bounds.
local function declare_increment(name, summary, no_number, no_bound, parse, add)
  module.command{
    syntax = name .. ' key field increment',
    options = {EXPIRY, VERSION, '[MIN min] [MAX max]'},
    summary = summary,
    flags = {'no-repeats'},
    callback = function(key, field, text, o)
      local hash, by = Hash.open(key), parse(text, no_number)
      local at, next_version = new_expiry(o), versioning(o)
      local min, max = o.min and parse(o.min, no_bound), o.max and parse(o.max, no_bound)
      check(not (min and max) or tonumber(min) <= tonumber(max), CROSSED)
      local old, version, expiry = get(hash, field)
      old, version = parse(old or '0', no_number), next_version(version)
      local sum = check(add(old, by, min, max), OVERFLOW)
      put(hash or Hash.create(key), key, field, tostring(sum), version, at or o.keepttl and expiry or NEVER)
      return sum
    end,
  }
end

local function integer(text, message) return check(module.integer(text), message) end

local function add_integers(old, by, min, max)
  local sum = old:wrapping_add(by)
  return (sum < old) == (by < 0) and not (min and sum < min or max and sum > max) and sum
end

-- A float stays text, which is more exact than a Lua number. The original takes the empty string for 0.
local function float(text, message) return text == '' and '0' or check(module.number(text), message) and text end

declare_increment('EXHINCRBY', 'Adds to an integer.', NO_INTEGER, INTEGER_BOUND, integer, add_integers)
declare_increment('EXHINCRBYFLOAT', 'Adds to a floating-point number.', NO_FLOAT, FLOAT_BOUND, float, module.add_floats)

module.command{
  syntax = 'EXHSETVER key field version:int64',
  summary = 'Sets the version of a field.',
  errors = {version = SYNTAX},
  callback = function(key, field, version)
    check(version > 0, SYNTAX)
    local hash = Hash.open(key)
    local value, _, expiry = get(hash, field)
    if value then put(hash, key, field, value, version, expiry) end
    return value and 1 or 0
  end,
}

local function declare_expire(name, unit, relative)
  module.command{
    syntax = name .. ' key field time',
    options = {VERSION},
    summary = 'Sets the expiry of a field, and raises its version.',
    flags = {'no-repeats'},
    callback = function(key, field, time, o)
      local at, next_version = unix_time(time, unit, relative and module.now() or 0), versioning(o)
      local hash = Hash.open(key)
      local value, version = get(hash, field)
      if value then put(hash, key, field, value, next_version(version), at) end
      return value and 1 or 0
    end,
  }
end

declare_expire('EXHEXPIRE', 1000, true)
declare_expire('EXHPEXPIRE', 1, true)
declare_expire('EXHEXPIREAT', 1000, false)
declare_expire('EXHPEXPIREAT', 1, false)

module.command{
  syntax = 'EXHPERSIST key field',
  summary = 'Removes the expiry of a field.',
  callback = function(key, field)
    local hash = Hash.open(key)
    local value, version, expiry = get(hash, field)
    if not value or expiry == NEVER then return 0 end
    put(hash, key, field, value, version, NEVER)
    return 1
  end,
}

-- Removes the fields that have the expected versions, if there is such a list, and returns how many.
local function remove(key, fields, expected)
  local hash, removed = Hash.open(key), 0
  for i, field in ipairs(fields) do
    local value, version = get(hash, field)
    if value and (not expected or expected[i] == 0 or expected[i] == version) then
      hash.rows:delete(field)
      module.replicate('EXHDEL', key, field)
      removed = removed + 1
    end
  end
  if removed > 0 then finish(hash, key, module.from_primary()) end
  return removed
end

module.command{
  syntax = 'EXHDEL key field...',
  summary = 'Removes fields.',
  flags = {'allow-oom'},
  callback = function(key, fields) return remove(key, fields) end,
}

module.command{
  syntax = 'EXHDELWITHVER key (field version)...',
  summary = 'Removes the fields that have these versions. The version 0 matches any.',
  flags = {'allow-oom'},
  errors = {arity = wrong_arity('EXHDELWITHVER')},
  callback = function(key, fields, versions)
    if not Hash.open(key) then return 0 end
    for i, text in ipairs(versions) do versions[i] = check(module.integer(text), SYNTAX) end
    return remove(key, fields, versions)
  end,
}

module.command{
  syntax = 'EXHDELREPL key field',
  summary = 'Removes a field. The original calls it for its own expiry.',
  flags = {'allow-oom'},
  callback = function(key, field) return remove(key, {field}) end,
}

-- Reads of single fields.

local READS = {'no-writes', 'fast'}

-- Declares a command that replies with show(value, version, expiry), or else with what stands for a missing field or key.
local function declare_read(name, summary, show, no_field, no_key, varies)
  module.command{
    syntax = name .. ' key field', summary = summary, flags = READS, varies = varies,
    callback = function(key, field)
      local hash = Hash.open(key)
      if not hash then return no_key end
      local value, version, expiry = get(hash, field)
      if not value then return no_field end
      return show(value, version, expiry)
    end,
  }
end

local function plain(value) return value end
local function with_version(value, version) return {value, version} end

local function ttl_in(unit)
  return function(_, _, expiry) return expiry == NEVER and -1 or math.floor((expiry - module.now()) / unit + 0.5) end
end

declare_read('EXHGET', 'Returns the value of a field.', plain)
declare_read('EXHGETWITHVER', 'Returns the value and the version of a field.', with_version)
declare_read('EXHVER', 'Returns the version of a field.', function(_, version) return version end, -2, -1)
declare_read('EXHEXISTS', 'Returns whether a field exists.', function() return 1 end, 0, 0)
declare_read('EXHSTRLEN', 'Returns the length of a value.', function(value) return #value end, 0, 0)
declare_read('EXHTTL', 'Returns the seconds until a field expires.', ttl_in(1000), -3, -2, 'ttl:seconds')
declare_read('EXHPTTL', 'Returns the milliseconds until a field expires.', ttl_in(1), -3, -2, 'ttl:ms')

local function declare_multiple(name, summary, show)
  module.command{
    syntax = name .. ' key field...', summary = summary, flags = READS,
    callback = function(key, fields)
      local hash, list = Hash.open(key), {}
      for i, field in ipairs(fields) do
        local value, version = get(hash, field)
        list[i] = value and show(value, version) or module.null
      end
      return list
    end,
  }
end

declare_multiple('EXHMGET', 'Returns the values of fields.', plain)
declare_multiple('EXHMGETWITHVER', 'Returns the values and versions of fields.', with_version)

-- Reads of all fields.

-- Returns the number of fields that have expired and are still there. They come first in the index.
local function expired(hash) return hash.rows.expiring:last(module.now()) end

module.command{
  syntax = 'EXHLEN key [noexp]',
  summary = 'Returns the number of fields. With NOEXP, those that have expired and are not yet removed do not count.',
  flags = READS,
  errors = {syntax = wrong_arity('EXHLEN')},
  callback = function(key, noexp)
    check(not noexp or noexp:upper() == 'NOEXP', SYNTAX)
    local hash = Hash.open(key)
    return hash and hash.rows:count() - (noexp and expired(hash) or 0) or 0
  end,
}

local function declare_list(name, summary, columns)
  module.command{
    syntax = name .. ' key', summary = summary, flags = {'no-writes'}, varies = '{' .. redis.lua.table.concat(columns, ' ') .. '}',
    callback = function(key)
      local hash = Hash.open(key)
      return hash and hash.rows.expiring:slice(expired(hash) + 1, -1, false, unpack(columns)):flat() or {}
    end,
  }
end

declare_list('EXHKEYS', 'Returns all fields.', {'field'})
declare_list('EXHVALS', 'Returns all values.', {'value'})
declare_list('EXHGETALL', 'Returns all fields and values.', {'field', 'value'})
declare_list('EXHGETALLWITHVER', 'Returns all fields, values and versions.', {'field', 'value', 'version'})

module.command{
  syntax = 'EXHSCAN key cursor:integer [MATCH pattern] [COUNT count:integer]',
  summary = 'Iterates over fields and values, like HSCAN.',
  flags = {'no-writes'},
  varies = '[cursor:cursor {field value}]',
  errors = {['*'] = SYNTAX},
  callback = function(key, cursor, pattern, count)
    local hash, found = Hash.open(key), {}
    if not hash then return {{ok = '0'}, found} end
    check(cursor >= 0, SYNTAX)
    local following, fields = hash.rows:scan(cursor, math.max(count or 10, 1))
    for _, field in ipairs(fields) do
      local value = (not pattern or module.match(pattern, field)) and get(hash, field)
      if value then found[#found + 1], found[#found + 2] = field, value end
    end
    return {string.format('%.0f', following), found}
  end,
}

module.command{
  syntax = 'EXHEXPIREINFO',
  summary = "Describes expiry. The original's settings do not apply, and INFO modules has the number of expired fields.",
  flags = READS,
  varies = 'text:any',
  callback = function()
    return '\r\n# Active expire statistics\r\nenable_active_expire:1\r\n\r\n# DB detail statistics\r\n'
  end,
}
