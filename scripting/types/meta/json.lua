---@meta
-- JSON documents as Lua values. Redis does not have these.

---Reads and writes parts of JSON documents without going through text.
redis.json = {}

---JSON's null; the same value as `cjson.null`.
---@type lightuserdata
redis.json.null = nil

---Returns the first value that the path matches, or nil.
---@param key string
---@param path? string default: '$'
---@return any
function redis.json.get(key, path) end

---Returns all values that the path matches.
---@param key string
---@param path? string default: '$'
---@return any[]
function redis.json.query(key, path) end

---Sets the values at a path, as JSON.SET does.
---@param key string
---@param path string
---@param value any
---@param condition? 'NX'|'XX'
---@return boolean done false if the condition failed or the parent object does not exist
function redis.json.set(key, path, value, condition) end

---Applies a merge patch, in which `redis.json.null` deletes a member.
---@param key string
---@param path string
---@param patch any
---@return boolean done
function redis.json.merge(key, path, patch) end

---Adds to the numbers at a path, and returns the first result.
---@param key string
---@param path string
---@param increment number|{big_number: string}
---@return any
function redis.json.numincrby(key, path, increment) end

---Appends to the arrays at a path.
---@param key string
---@param path string
---@param value any
---@param ... any
---@return integer? length of the first array
function redis.json.arrappend(key, path, value, ...) end

---Inserts into the arrays at a path.
---@param key string
---@param path string
---@param index integer from 0
---@param value any
---@param ... any
---@return integer? length of the first array
function redis.json.arrinsert(key, path, index, value, ...) end

---Removes an element from the arrays at a path, and returns the first one removed.
---@param key string
---@param path? string default: '$'
---@param index? integer from 0; default: the last
---@return any
function redis.json.arrpop(key, path, index) end

---Marks a table as an array, so that it is `[]` when it is empty.
---@param list? any[] default: a new table
---@return any[]
function redis.json.array(list) end

---Tells an array from an object, also when it is empty.
---@param value any
---@return boolean
function redis.json.is_array(value) end

---Returns a number that is stored exactly: '9007199254740993' or '1.0'.
---@param text string
---@return {big_number: string}
function redis.json.number(text) end

---Returns the JSON text of a value.
---@param value any
---@return string
function redis.json.encode(value) end

---Returns the value of a JSON text. Unlike `cjson.decode`, it keeps member order, `[]` and 64-bit integers.
---@param text string
---@return any
function redis.json.decode(text) end
