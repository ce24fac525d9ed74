#!lua name=tairstring
-- A string with a version for optimistic locking. It is a port of the C module TairString, with which it exchanges values and
-- replicated commands.

local module = redis.register_module{name = 'exstrtype', version = 1, category = 'tairstring'}
local check, int64 = module.check, redis.int64

local SYNTAX, STALE = 'ERR syntax error', 'ERR update version is stale'
local NO_INTEGER, NO_FLOAT = 'ERR value is not an integer', 'ERR value is not a float'
local OVERFLOW, BOUNDS = 'ERR increment or decrement would overflow', 'ERR min or max is specified, but not valid'
local MAX_FLAGS = 2 ^ 32 - 1

local String = module.type{
  name = 'exstrtype', fields = {'version:int64', 'flags', 'text:string'},
  rdb = {
    version = 0,
    save = function(s, write)
      write('q', s.version:halves())
      write('is', s.flags, s.text)
    end,
    load = function(s, read)
      s.version = int64.from_halves(read('q'))
      s.flags, s.text = read('is')
      check(s.flags >= 0 and s.flags <= MAX_FLAGS, 'ERR invalid flags')
    end,
  },
}

-- Groups of options, and the functions that read them.

local EXPIRY = '[EX ex:int64 | PX px:int64 | EXAT exat:int64 | PXAT pxat:int64 | KEEPTTL]'
local CONDITIONS = '[NX|XX] [VER ver:int64 | ABS abs:int64]'

-- Returns the Unix time in milliseconds at which the key is to expire, or nil.
local function expiry(o)
  local ex, px, exat = o.ex, o.px, o.exat
  local time = ex or px or exat or o.pxat
  if not time then return nil end
  local unit, start = (ex or exat) and 1000 or 1, (ex or px) and module.now() or 0
  if time > 0 and (time < 2 ^ 52 or time <= (int64.max - start) / unit) then return time * unit + start end
  check(module.from_primary(), time > 0 and 'ERR invalid expire time' or SYNTAX) -- the C module passes on times that overflow
end

local function set_expiry(s, at, o)
  if at or not o.keepttl then s:expire_at(at) end
end

-- Opens or creates a value and gives it its next version; a later error rolls that back. Returns nil if NX or XX forbids the change.
-- If the value exists, the second result is what the optional function read makes of its text.
local function update(key, o, read)
  local expected, version = o.ver or 0, o.abs
  check(expected >= 0 and (not version or version >= 0 or module.from_primary()), SYNTAX) -- a version can wrap around
  local s = String.open(key)
  if s and o.nx or not s and o.xx then return nil end
  local old = s and read and read(s.text)
  check(not s or expected == 0 or expected == s.version, STALE)
  s = s or String.create(key)
  s.version = version or s.version:wrapping_add(1)
  return s, old
end

local function integer(text) return check(module.integer(text), NO_INTEGER) end
local function float(text) return check(module.number(text), NO_FLOAT) and text end

module.command{
  syntax = 'EXSET key value',
  options = {EXPIRY, CONDITIONS, '[FLAGS flags:integer] [WITHVERSION]'},
  summary = 'Sets a value and raises its version.',
  flags = {'no-repeats'},
  errors = {['*'] = SYNTAX},
  callback = function(key, text, o)
    local at, flags = expiry(o), o.flags
    check(not flags or flags >= 0 and flags <= MAX_FLAGS, SYNTAX)
    local s = update(key, o)
    if not s then return nil end
    s.text = text
    if flags then s.flags = flags end
    set_expiry(s, at, o)
    return o.withversion and s.version or module.OK
  end,
}

module.command{
  syntax = 'EXGET key [withflags]',
  summary = 'Returns a value and its version.',
  flags = {'no-writes', 'fast'},
  errors = {syntax = "ERR wrong number of arguments for 'exget' command"},
  callback = function(key, with_flags)
    if with_flags then check(with_flags:upper() == 'WITHFLAGS', SYNTAX) end
    local s = String.open(key)
    return s and (with_flags and {s.text, s.version, s.flags} or {s.text, s.version})
  end,
}

module.command{
  syntax = 'EXGAE key',
  options = {'<EX ex:int64 | PX px:int64 | EXAT exat:int64 | PXAT pxat:int64>'},
  summary = 'Sets the expiry, and returns the value, its version and its flags.',
  errors = {['*'] = SYNTAX},
  callback = function(key, o)
    local at, s = expiry(o), String.open(key)
    if not s then return nil end
    s:expire_at(at)
    return {s.text, s.version, s.flags}
  end,
}

module.command{
  syntax = 'EXINCRBY key increment:int64',
  options = {EXPIRY, CONDITIONS, '[DEF default:int64] [MIN min:int64] [MAX max:int64] [NONEGATIVE] [WITHVERSION]'},
  summary = 'Adds to an integer. With DEF, a new key gets that value instead.',
  flags = {'no-repeats'},
  errors = {increment = NO_INTEGER, default = NO_INTEGER, min = BOUNDS, max = BOUNDS, ['*'] = SYNTAX},
  callback = function(key, increment, o)
    local at, min, max = expiry(o), o.min, o.max
    check(not (min and max) or min <= max, BOUNDS)
    local s, old = update(key, o, integer)
    if not s then return nil end
    local n = not old and o.default
    if not n then
      old = old or 0
      n = increment:wrapping_add(old)
      check((n < old) == (increment < 0) and not (min and n < min or max and n > max), OVERFLOW)
    end
    if o.nonegative and n < 0 then n = 0 end
    s.text = tostring(n)
    set_expiry(s, at, o)
    return o.withversion and {n, s.version} or n
  end,
}

module.command{
  syntax = 'EXINCRBYFLOAT key increment',
  options = {EXPIRY, CONDITIONS, '[MIN min] [MAX max]'},
  summary = 'Adds to a floating-point number.',
  flags = {'no-repeats'},
  errors = {['*'] = SYNTAX},
  callback = function(key, increment, o)
    float(increment)
    local at, min, max = expiry(o), o.min, o.max
    local low, high = min and check(module.number(min), BOUNDS), max and check(module.number(max), BOUNDS)
    check(not (min and max) or low <= high, BOUNDS)
    local s, old = update(key, o, float)
    if not s then return nil end
    local sum = check(module.add_floats(old or '0', increment, min, max), OVERFLOW)
    s.text = sum
    set_expiry(s, at, o)
    return sum
  end,
}

-- With the flag 'verbatim', a Redis replica gets the command instead of a whole large value.
local function declare_join(name, join)
  module.command{
    syntax = name .. ' key value',
    options = {CONDITIONS},
    summary = 'Adds text to one end of a value, and returns the new version.',
    flags = {'no-repeats', 'verbatim'},
    errors = {['*'] = SYNTAX},
    callback = function(key, text, o)
      local s = update(key, o)
      if not s then return nil end
      s.text = join(s.text, text)
      return s.version
    end,
  }
end

declare_join('EXAPPEND', function(old, text) return old .. text end)
declare_join('EXPREPEND', function(old, text) return text .. old end)

module.command{
  syntax = 'EXSETVER key version:int64',
  summary = 'Sets the version of a value.',
  flags = {'verbatim'},
  errors = {version = SYNTAX},
  callback = function(key, version)
    local s = String.open(key)
    if not s then return 0 end
    check(version > 0, SYNTAX)
    s.version = version
    return 1
  end,
}

module.command{
  syntax = 'EXCAS key value version:int64',
  options = {EXPIRY},
  summary = 'Sets a value if it has this version. Otherwise returns the present value and version.',
  flags = {'no-repeats'},
  errors = {version = 'ERR version should be integer', ['*'] = SYNTAX},
  callback = function(key, text, version, o)
    check(version >= 0, SYNTAX)
    local at, s = expiry(o), String.open(key)
    if not s then return -1 end
    if s.version ~= version then return {{ok = 'CAS_FAILED'}, s.text, s.version} end
    s.text, s.version = text, version:wrapping_add(1)
    set_expiry(s, at, o)
    return {module.OK, {ok = ''}, s.version}
  end,
}

module.command{
  syntax = 'EXCAD key version:int64',
  summary = 'Deletes a value if it has this version.',
  errors = {version = SYNTAX},
  callback = function(key, version)
    local s = String.open(key)
    if not s then return -1 end
    if s.version ~= version then return 0 end
    s:delete()
    return 1
  end,
}

-- CAS and CAD work on Redis's own strings. They run as the library's owner, so that a caller needs no permission for GET, SET or DEL.

module.command{
  syntax = 'CAS key expected value',
  options = {EXPIRY},
  summary = 'Sets a string if it has the expected value.',
  flags = {'no-repeats', 'run-as-owner'},
  errors = {['*'] = SYNTAX},
  callback = function(key, expected, text, o)
    local at, old = expiry(o), redis.call('GET', key)
    if old ~= expected then return old and 0 or -1 end
    if at then
      redis.call('SET', key, text, 'PXAT', at)
    else
      redis.call('SET', key, text) -- the C module loses the TTL even with KEEPTTL
    end
    return 1
  end,
}

module.command{
  syntax = 'CAD key expected',
  summary = 'Deletes a string if it has the expected value.',
  flags = {'run-as-owner'},
  callback = function(key, expected)
    local old = redis.call('GET', key)
    if old ~= expected then return old and 0 or -1 end
    redis.call('DEL', key)
    return 1
  end,
}
