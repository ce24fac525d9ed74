---@meta
-- What scripts and functions can use on evald, and not on Redis 7.0.

---An alias of redis, as in Valkey.
server = redis

---Ends the script with an error, and rolls back its writes. `pcall` does not catch it.
---@param message? string begins with an error code: 'EMPTY no coupons left'
function redis.rollback(message) end

---Keeps a key from being evicted until it is deleted or expires. Call it after writing the key.
---@param key string
---@return boolean ok false if it had no effect: the key does not exist, or the script has not changed it
function redis.protect(key) end

---Returns the name of the ACL user who made the call, also in a function that runs as its owner.
---@return string? user nil in a trigger or job
function redis.caller() end

---Returns the table that a library exports.
---@param library string its name
---@return table
function redis.require(library) end

---Exports a table of functions, which other libraries and scripts import with `redis.require`.
---A library calls it once, at load time.
---@param exports table
function redis.export(exports) end

---@class redis.CommandDescription
---@field name string must contain a dot: 'coupon.redeem'
---@field callback fun(keys: string[], args: string[]): any
---@field arity? integer number of arguments, including the name; -3 means 3 or more
---@field keys? {first?: integer, last?: integer, step?: integer, numkeys?: integer} key positions
---@field flags? redis.Flag[]
---@field args? string the arguments, for COMMAND DOCS
---@field summary? string what it does, for COMMAND DOCS

---Registers a command that clients call like any other. Call it at load time.
---@param description redis.CommandDescription
function redis.register_command(description) end

---Makes the library a module, and returns the API for its data types and commands. Call it once, at load time.
---@param description {name?: string, version?: integer, category?: string}
---@return redis.Module
function redis.register_module(description) end

---Registers a callback that runs inside each command that changes a key with a prefix. Call it at load time.
---@param options redis.TriggerOptions
function redis.register_trigger(options) end

---Registers a durable timer, and returns the functions that set it. Call it at load time.
---@param options redis.TimerOptions
---@return redis.Timer
function redis.register_timer(options) end

---Registers a callback that runs on a schedule. Call it at load time.
---@param options redis.CronOptions
function redis.register_cron(options) end

---Registers a callback that runs once for each new entry of the streams with a prefix. Call it at load time.
---@param options redis.ConsumerOptions
function redis.register_consumer(options) end

---@class os
os = {}

---CPU time in seconds.
---@return number
function os.clock() end
