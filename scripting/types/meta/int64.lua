---@meta
-- Exact 64-bit integers. Redis does not have these.

---A signed 64-bit integer. Its operators raise an error on overflow, and `/` rounds down. It compares with numbers by value.
---The functions of `redis.int64` are also its methods.
---@class redis.Int64
---@operator add(redis.Integer): redis.Int64
---@operator sub(redis.Integer): redis.Int64
---@operator mul(redis.Integer): redis.Int64
---@operator div(redis.Integer): redis.Int64
---@operator mod(redis.Integer): redis.Int64
---@operator pow(redis.Integer): redis.Int64
---@operator unm: redis.Int64
---@operator concat(any): string
redis.int64 = {}

---An int64, a whole number of up to 2^53, or a string of decimal digits or of 0x and hexadecimal ones.
---@alias redis.Integer redis.Int64|integer|string

---The smallest int64, -2^63.
---@type redis.Int64
redis.int64.min = nil

---The largest int64, 2^63 - 1.
---@type redis.Int64
redis.int64.max = nil

---Converts to an int64, or raises an error.
---@param x redis.Integer
---@return redis.Int64
function redis.int64.new(x) end

---Converts to an int64, or returns nil.
---@param x any
---@return redis.Int64?
function redis.int64.parse(x) end

---`redis.call`, with every integer of the reply as an int64.
---@param command string
---@return any
function redis.int64.call(command, ...) end

---`redis.pcall`, with every integer of the reply as an int64.
---@param command string
---@return any
function redis.int64.pcall(command, ...) end

---`cjson.decode`, with every integer of 15 or more digits as an int64. One that does not fit raises an error.
---@param text string
---@return any
function redis.int64.decode_json(text) end

---`cmsgpack.unpack`, with every integer of 15 or more digits as an int64. One that does not fit raises an error.
---@param data string
---@return any ...
function redis.int64.unpack_msgpack(data) end

---Bitwise and.
---@param x redis.Integer
---@param y redis.Integer
---@return redis.Int64
function redis.int64.band(x, y) end

---Bitwise or.
---@param x redis.Integer
---@param y redis.Integer
---@return redis.Int64
function redis.int64.bor(x, y) end

---Bitwise exclusive or.
---@param x redis.Integer
---@param y redis.Integer
---@return redis.Int64
function redis.int64.bxor(x, y) end

---x + y modulo 2^64.
---@param x redis.Integer
---@param y redis.Integer
---@return redis.Int64
function redis.int64.wrapping_add(x, y) end

---x - y modulo 2^64.
---@param x redis.Integer
---@param y redis.Integer
---@return redis.Int64
function redis.int64.wrapping_sub(x, y) end

---x * y modulo 2^64.
---@param x redis.Integer
---@param y redis.Integer
---@return redis.Int64
function redis.int64.wrapping_mul(x, y) end

---Inverts every bit.
---@param x redis.Integer
---@return redis.Int64
function redis.int64.bnot(x) end

---Shifts left, and drops the bits that do not fit.
---@param x redis.Integer
---@param n integer 0 to 64
---@return redis.Int64
function redis.int64.lshift(x, n) end

---Shifts right, and fills with zeros.
---@param x redis.Integer
---@param n integer 0 to 64
---@return redis.Int64
function redis.int64.rshift(x, n) end

---Shifts right, and keeps the sign.
---@param x redis.Integer
---@param n integer 0 to 64
---@return redis.Int64
function redis.int64.arshift(x, n) end

---x < y for unsigned integers.
---@param x redis.Integer
---@param y redis.Integer
---@return boolean
function redis.int64.ult(x, y) end

---The decimal digits of x as an unsigned integer.
---@param x redis.Integer
---@return string
function redis.int64.unsigned(x) end

---The high and the low 32 bits.
---@param x redis.Integer
---@return integer, integer
function redis.int64.halves(x) end

---Joins two unsigned 32-bit halves, such as the results of `module.xxh3`.
---@param high integer
---@param low integer
---@return redis.Int64
function redis.int64.from_halves(high, low) end
