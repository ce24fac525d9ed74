---@meta
-- The libraries that Redis 7 and evald have in addition to those of Lua 5.1.

---JSON.
---@class cjson
cjson = {}

---JSON's null: `cjson.encode({a = cjson.null})` is `{"a":null}`.
---@type lightuserdata
cjson.null = nil

---Encodes a value as JSON. An empty table becomes `{}`.
---@param value any
---@return string
function cjson.encode(value) end

---Decodes JSON. Raises an error on invalid input.
---@param json string
---@return any
function cjson.decode(json) end

---Returns a new instance with its own settings.
---@return cjson
function cjson.new() end

---How arrays with holes are encoded.
---@param convert? boolean as objects, instead of an error
---@param ratio? integer
---@param safe? integer
function cjson.encode_sparse_array(convert, ratio, safe) end

---Maximum nesting depth when encoding, 1000 by default.
---@param depth? integer
function cjson.encode_max_depth(depth) end

---Maximum nesting depth when decoding, 1000 by default.
---@param depth? integer
function cjson.decode_max_depth(depth) end

---Significant digits of encoded numbers, 14 by default.
---@param digits? integer
function cjson.encode_number_precision(digits) end

---Whether the text buffer is kept. It has no effect on results.
---@param keep? boolean
function cjson.encode_keep_buffer(keep) end

---Whether infinite numbers and NaN are encoded.
---@param allowed? boolean|'null'
function cjson.encode_invalid_numbers(allowed) end

---Whether infinite numbers, NaN and hexadecimal numbers are decoded.
---@param allowed? boolean
function cjson.decode_invalid_numbers(allowed) end

---Whether decoded arrays get a metatable, so that an empty one encodes as [] again.
---@param enabled? boolean
function cjson.decode_array_with_array_mt(enabled) end

---MessagePack: shorter than JSON, and safe for binary strings.
---@class cmsgpack
cmsgpack = {}

---Packs values in sequence.
---@param ... any
---@return string
function cmsgpack.pack(...) end

---Returns all values of a packed string.
---@param packed string
---@return any ...
function cmsgpack.unpack(packed) end

---Returns the first value at an offset, preceded by the next offset (-1 at the end).
---@param packed string
---@param offset? integer 0 by default
---@return integer next
---@return any value
function cmsgpack.unpack_one(packed, offset) end

---Returns up to limit values at an offset, preceded by the next offset (-1 at the end).
---@param packed string
---@param limit integer
---@param offset? integer 0 by default
---@return integer next
---@return any ...
function cmsgpack.unpack_limit(packed, limit, offset) end

---Binary strings of numbers with fixed sizes. A format has `>` or `<` for the byte order, then for each value
---`b h i l` (`B H I L` unsigned, `i4` with 4 bytes), `f`, `d`, `s` for a string that ends with a zero byte, or `c8`.
---@class struct
struct = {}

---@param format string
---@param ... string|number
---@return string
function struct.pack(format, ...) end

---Returns the values, followed by the position after the last one.
---@param format string
---@param data string
---@param position? integer 1 by default
---@return any ...
function struct.unpack(format, data, position) end

---The size of a format in bytes.
---@param format string
---@return integer
function struct.size(format) end

---Bitwise operations on signed 32-bit integers.
---@class bit
bit = {}

---@param x number
---@return integer
function bit.tobit(x) end

---@param x number
---@param digits? integer 8 by default; negative: upper case
---@return string
function bit.tohex(x, digits) end

---@param x number
---@return integer
function bit.bnot(x) end

---@param x number
---@param ... number
---@return integer
function bit.band(x, ...) end

---@param x number
---@param ... number
---@return integer
function bit.bor(x, ...) end

---@param x number
---@param ... number
---@return integer
function bit.bxor(x, ...) end

---@param x number
---@param n integer
---@return integer
function bit.lshift(x, n) end

---Logical right shift.
---@param x number
---@param n integer
---@return integer
function bit.rshift(x, n) end

---Arithmetic right shift.
---@param x number
---@param n integer
---@return integer
function bit.arshift(x, n) end

---@param x number
---@param n integer
---@return integer
function bit.rol(x, n) end

---@param x number
---@param n integer
---@return integer
function bit.ror(x, n) end

---Reverses the order of the four bytes.
---@param x number
---@return integer
function bit.bswap(x) end
