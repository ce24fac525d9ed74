---@meta
-- Dates, hashes, base64, and Lua's library for a library's top level. Redis does not have these.

---Dates. A time is a number of ms since 1970, and a zone is a name such as 'Europe/Berlin'.
redis.date = {}

---The server's time, as TIME tells it. It does not change during a script.
---@return integer ms
function redis.date.now() end

---Writes a time as text: `redis.date.format(ms, '%Y-%m-%d', 'Europe/Berlin')`.
---@param ms number
---@param format? string with the directives of strftime; default: as 2026-03-29T03:00:00.000+02:00
---@param zone? string default: 'UTC'
---@return string
function redis.date.format(ms, format, zone) end

---Reads a time, or returns nil.
---@param text string
---@param format? string with the directives of strftime; default: an ISO 8601 date, optionally with a time and an offset
---@param zone? string for a text without an offset; default: 'UTC'
---@return integer? ms
function redis.date.parse(text, format, zone) end

---Returns when the period that contains a time begins.
---@param ms number
---@param unit 'day'|'week'|'sunday_week'|'month'|'quarter'|'year' a week begins on Monday
---@param zone? string default: 'UTC'
---@param n? integer 1 for the next period, -1 for the one before
---@return integer ms
function redis.date.start_of(ms, unit, zone, n) end

---@alias redis.Encoding 'hex'|'base64'|'base64url'|'raw'

---Hashes and secure random bytes.
redis.crypto = {}

---Returns the SHA-256 of a string.
---@param data string
---@param encoding? redis.Encoding default: 'hex'
---@return string
function redis.crypto.sha256(data, encoding) end

---Returns the HMAC of a string. Compare it with `redis.crypto.equal`.
---@param algorithm 'sha1'|'sha256'|'sha512'
---@param key string
---@param data string
---@param encoding? redis.Encoding default: 'hex'
---@return string
function redis.crypto.hmac(algorithm, key, data, encoding) end

---Compares two strings in a time that depends only on their lengths.
---@param a string
---@param b string
---@return boolean
function redis.crypto.equal(a, b) end

---Returns random bytes that are fit for tokens and keys.
---@param n integer from 1 to 65536
---@param encoding? redis.Encoding default: 'raw'
---@return string
function redis.crypto.random_bytes(n, encoding) end

---Base64, as in RFC 4648.
redis.base64 = {}

---Encodes a string.
---@param data string
---@param alphabet? 'url' the URL-safe alphabet, without padding
---@return string
function redis.base64.encode(data, alphabet) end

---Decodes a text with or without padding, or returns nil.
---@param text string
---@param alphabet? 'url'
---@return string?
function redis.base64.decode(text, alphabet) end

---Lua's library for the top level of a function library, which has no globals: `local floor = redis.lua.math.floor`.
redis.lua = {}
redis.lua.string = string
redis.lua.math = math
redis.lua.table = table
redis.lua.bit = bit
redis.lua.struct = struct
redis.lua.cjson = cjson
redis.lua.cmsgpack = cmsgpack
redis.lua.assert = assert
redis.lua.error = error
redis.lua.getmetatable = getmetatable
redis.lua.setmetatable = setmetatable
redis.lua.ipairs = ipairs
redis.lua.pairs = pairs
redis.lua.next = next
redis.lua.rawequal = rawequal
redis.lua.rawget = rawget
redis.lua.rawset = rawset
redis.lua.select = select
redis.lua.tonumber = tonumber
redis.lua.tostring = tostring
redis.lua.type = type
redis.lua.unpack = unpack
