#!lua name=exhash
-- A hash whose fields expire, and have versions for optimistic locking.
--
-- Map 1 has the fields: name -> (version, expiry, value). An expiry of 0 means never.
-- Map 2 has the key (expiry, name) for each field that expires. The first of them is the deadline of the hash.

local module = redis.register_module{name = 'exhash', version = 1, category = 'exhash'}
local count_expired = module.counter{name = 'expired_fields'}
local FIELDS, EXPIRIES = 1, 2
local BATCH = 100 -- fields that one wake-up removes. If more are due, the next follows in a millisecond

local function decode(entry)
  local version, expiry, rest = struct.unpack('<dd', entry)
  return entry:sub(rest), version, expiry
end

-- Returns a field's value, version and expiry. A wake-up can be late, so readers check the time themselves.
local function get(hash, field)
  local entry = hash and hash:map(FIELDS):get(field)
  if not entry then return nil end
  local value, version, expiry = decode(entry)
  if expiry ~= 0 and expiry <= module.now() then return nil end
  return value, version, expiry
end

local function remove(hash, field)
  local entry = hash:map(FIELDS):get(field)
  if not entry then return end
  local _, _, expiry = decode(entry)
  hash:map(FIELDS):delete(field)
  hash:map(EXPIRIES):delete(module.key(expiry, field))
end

-- Ends every change: deletes an empty hash, or sets its deadline.
local function finish(hash)
  if hash:map(FIELDS):count() == 0 then return hash:delete() end
  local first = hash:map(EXPIRIES):at(1)
  hash:wake_at(first and (module.unkey(first)))
end

local Hash = module.type{
  name = 'exhash', version = 1,
  wake = function(hash, now)
    local due = hash:map(EXPIRIES):range(nil, module.key(now + 1), BATCH)
    for _, entry in ipairs(due) do
      local _, field = module.unkey(entry)
      remove(hash, field)
    end
    count_expired(#due)
    finish(hash)
  end,
}

module.command{
  syntax = 'EXHASH.SET key field value [PX milliseconds:integer | KEEPTTL] [VERSION expected:integer]',
  summary = 'Sets a field and returns its new version. With VERSION, it must have that version, or 0 if it is absent.',
  callback = function(key, field, value, ttl, milliseconds, expected)
    module.check(ttl ~= 'PX' or milliseconds > 0 and milliseconds < 2 ^ 42, 'ERR invalid expire time')
    local hash = Hash.open(key) or Hash.create(key)
    local _, version, expiry = get(hash, field)
    version = version or 0
    module.check(not expected or expected == version, 'STALE the field has version ' .. version)
    expiry = ttl == 'PX' and module.now() + milliseconds or ttl == 'KEEPTTL' and expiry or 0
    remove(hash, field)
    hash:map(FIELDS):set(field, struct.pack('<dd', version + 1, expiry) .. value)
    if expiry ~= 0 then hash:map(EXPIRIES):set(module.key(expiry, field), '') end
    finish(hash)
    return version + 1
  end,
}

module.command{
  syntax = 'EXHASH.GET key field',
  summary = 'Returns the value of a field, its version, and its remaining milliseconds or -1.',
  flags = {'no-writes', 'fast'},
  callback = function(key, field)
    local value, version, expiry = get(Hash.open(key), field)
    return value and {value, version, expiry == 0 and -1 or expiry - module.now()}
  end,
}

module.command{
  syntax = 'EXHASH.DEL key:writekey field...',
  summary = 'Removes fields and returns how many existed.',
  flags = {'allow-oom'},
  callback = function(key, fields)
    local hash, removed = Hash.open(key), 0
    if not hash then return 0 end
    for _, field in ipairs(fields) do
      if get(hash, field) then removed = removed + 1 end
      remove(hash, field)
    end
    finish(hash)
    return removed
  end,
}

module.command{
  syntax = 'EXHASH.LEN key',
  summary = 'Returns the number of fields.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local hash = Hash.open(key)
    if not hash then return 0 end
    return hash:map(FIELDS):count() - hash:map(EXPIRIES):count(nil, module.key(module.now() + 1))
  end,
}

module.command{
  syntax = 'EXHASH.SCAN key cursor:integer [MATCH pattern] [COUNT count:integer]',
  summary = 'Iterates over fields and values, like HSCAN.',
  flags = {'no-writes'},
  callback = function(key, cursor, pattern, count)
    module.check(cursor >= 0 and (count or 1) > 0, 'ERR invalid cursor or count')
    local hash, found = Hash.open(key), {}
    if not hash then return {0, found} end
    local next_cursor, fields = hash:map(FIELDS):scan(cursor, count or 10)
    for _, field in ipairs(fields) do
      local value = module.match(pattern or '*', field) and get(hash, field)
      if value then found[#found + 1], found[#found + 2] = field, value end
    end
    return {next_cursor, found}
  end,
}
