---@meta
-- What scripts and functions can use on Redis 7 and on evald.

---The names of all keys that the script uses, in the order in which the caller passes them.
---A function gets them as the first parameter of its callback instead.
---@type string[]
KEYS = {}

---The other arguments of the call. All are strings: write `tonumber(ARGV[1])` to get a number.
---A function gets them as the second parameter of its callback instead.
---@type string[]
ARGV = {}

---Redis, as scripts and functions see it.
---@class redis
redis = {}

---Runs a command and returns its reply. An error of the command ends the script.
---
---The reply of a missing key is `false`, not `nil`. A status such as OK is a table: `{ok = 'OK'}`.
---@param command redis.Command its name
---@param ... string|number its arguments; pass every key as an element of KEYS
---@return any reply
function redis.call(command, ...) end

---Runs a command and returns its reply. An error of the command is returned as a table: `{err = 'WRONGTYPE ...'}`.
---@param command redis.Command its name
---@param ... string|number its arguments; pass every key as an element of KEYS
---@return any reply
function redis.pcall(command, ...) end

---An error to return, so that the caller gets an error reply.
---@param message string begins with an error code: 'BADARG the amount must be positive'
---@return {err: string}
function redis.error_reply(message) end

---A status to return, such as OK.
---@param message string
---@return {ok: string}
function redis.status_reply(message) end

---The SHA1 of a string in 40 hexadecimal digits.
---@param text string
---@return string
function redis.sha1hex(text) end

---Writes a line to the server's log.
---@param level integer redis.LOG_DEBUG, LOG_VERBOSE, LOG_NOTICE or LOG_WARNING
---@param message string
---@param ... string|number
function redis.log(level, message, ...) end

---Chooses the protocol whose replies `redis.call` gives: with 3, HGETALL returns `{map = {...}}`, and a null reply is `nil`.
---@param version 2|3
function redis.setresp(version) end

---Chooses how the script's writes are replicated. On evald it changes nothing: every write is durable.
---@param flags integer redis.REPL_ALL, REPL_AOF, REPL_REPLICA or REPL_NONE
function redis.set_repl(flags) end

---Has no effect since Redis 7.
---@return true
function redis.replicate_commands() end

---Tells whether the caller may run a command.
---@param command redis.Command
---@param ... string|number
---@return boolean
function redis.acl_check_cmd(command, ...) end

---Stops here when the script runs in the debugger.
---@return boolean
function redis.breakpoint() end

---Prints values in the debugger.
---@param ... any
function redis.debug(...) end

---@class redis.Function
---@field function_name string
---@field callback fun(keys: string[], args: string[]): any
---@field description? string
---@field flags? redis.Flag[]

---@alias redis.Flag
---| 'no-writes' # it only reads: FCALL_RO may call it
---| 'allow-oom' # it may run when memory is full
---| 'allow-stale' # it may run on a replica that has lost its master
---| 'no-cluster' # it refuses to run in a cluster
---| 'allow-cross-slot-keys' # its keys may be in several slots
---| 'rollback' # evald: error() and assert roll back its writes too
---| 'check-keys' # evald: the server refuses keys other than those of the templates in the function's header
---| 'run-as-owner' # evald: it has the permissions of its library's owner, not of its caller

---Registers a function that clients call with FCALL. Call it at load time.
---@param name string
---@param callback fun(keys: string[], args: string[]): any
---@overload fun(description: redis.Function)
function redis.register_function(name, callback) end

---@type string
redis.REDIS_VERSION = ''
---The version as one number, a byte for each part: 0x00080800 is 8.8.0.
---@type integer
redis.REDIS_VERSION_NUM = 0
redis.LOG_DEBUG = 0
redis.LOG_VERBOSE = 1
redis.LOG_NOTICE = 2
redis.LOG_WARNING = 3
redis.REPL_NONE = 0
redis.REPL_AOF = 1
redis.REPL_SLAVE = 2
redis.REPL_REPLICA = 2
redis.REPL_ALL = 3
