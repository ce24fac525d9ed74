---@meta
-- What scripts and functions can use on evald, and not on Redis 7.0.

---Another name for redis, which Valkey has too.
server = redis

---Ends the script with an error, and undoes all that it has written. `pcall` does not catch it.
---@param message? string begins with an error code: 'EMPTY no coupons left'
function redis.rollback(message) end

---Keeps a key from being evicted until it is deleted or expires. Call it after writing the key.
---@param key string
---@return boolean ok false if it had no effect: the key does not exist, or the script has not changed it
function redis.protect(key) end

---Returns the table that a library exports.
---@param library string its name
---@return table
function redis.require(library) end

---Offers a table of functions to other libraries and to scripts, which get it by `redis.require`.
---A library calls it once, while it is loaded.
---@param exports table
function redis.export(exports) end

---@class redis.CommandDescription
---@field name string has a dot in it: 'coupon.redeem'
---@field callback fun(keys: string[], args: string[]): any
---@field arity? integer number of arguments with the name; -3 means 3 or more
---@field keys? {first?: integer, last?: integer, step?: integer, numkeys?: integer} where the keys stand
---@field flags? redis.Flag[]
---@field args? string the arguments, for COMMAND DOCS
---@field summary? string what it does, for COMMAND DOCS

---Makes a command that clients call like any other. A library does it while it is loaded.
---@param description redis.CommandDescription
function redis.register_command(description) end

---@class os
os = {}

---Seconds of processor time, for measuring.
---@return number
function os.clock() end
