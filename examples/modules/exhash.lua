#!lua name=exhash
-- A hash whose fields expire, and have versions for optimistic locking.

local module = redis.register_module{name = 'exhash', version = 1, category = 'exhash'}
local count_expired = module.counter{name = 'expired_fields'}
local NEVER = 2 ^ 53 -- as an expiry, it sorts last
local BATCH = 100 -- fields that one wake-up removes. If more are due, the next follows in a millisecond

-- Returns a field's value, version and expiry. A wake-up can be late, so readers check the time themselves.
local function get(hash, field)
  if not hash then return nil end
  local value, version, expiry = hash.entries:get(field)
  if not value or expiry <= module.now() then return nil end
  return value, version, expiry
end

-- Ends every change: deletes an empty hash, or sets its deadline.
local function finish(hash)
  local field, _, _, expiry = hash.entries.expiring:at(1)
  if not field then return hash:delete() end
  hash:wake_at(expiry < NEVER and expiry or nil)
end

local Hash = module.type{
  name = 'exhash', version = 1,
  tables = {entries = {
    columns = {'field:string', 'value:string', 'version:integer', 'expiry:integer'}, key = 'field', indexes = {expiring = {'expiry'}},
  }},
  wake = function(hash, now)
    local expiring = hash.entries.expiring
    count_expired(expiring:delete(1, math.min(expiring:last(now), BATCH)))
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
    expiry = ttl == 'PX' and module.now() + milliseconds or ttl == 'KEEPTTL' and expiry or NEVER
    hash.entries:set(field, value, version + 1, expiry)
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
    return value and {value, version, expiry == NEVER and -1 or expiry - module.now()}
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
      hash.entries:delete(field)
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
    return hash.entries:count() - hash.entries.expiring:last(module.now())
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
    local next_cursor, fields = hash.entries:scan(cursor, count or 10)
    for _, field in ipairs(fields) do
      local value = module.match(pattern or '*', field) and get(hash, field)
      if value then found[#found + 1], found[#found + 2] = field, value end
    end
    return {next_cursor, found}
  end,
}
