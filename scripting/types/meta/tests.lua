---@meta
-- What *_test.lua files can use, which evald test runs.

---Declares a test. It begins with an empty keyspace.
---@param name string
---@param body fun()
function test(name, body) end

---@class Expectation
local expectation = {}

---Asserts equality. Tables are compared deeply.
---@param value any
function expectation.equals(value) end

---Asserts that the value is a string that matches a Lua pattern.
---@param pattern string
function expectation.matches(pattern) end

---Asserts that the value is a number from least to most.
---@param least number|redis.Int64
---@param most number|redis.Int64
function expectation.between(least, most) end

---Asserts that the value is an error reply that contains this text.
---@param text? string
function expectation.fails(text) end

---Starts an assertion: `expect(redis.call('GET', 'a')).equals('1')`.
---@param value any
---@return Expectation
function expect(value) end

---Writes to the terminal.
---@param ... any
function print(...) end

---The server's clock.
clock = {}

---Advances the clock, which affects TIME and every TTL, and runs the jobs on its way.
---A callback that fails also fails the test, unless it is expected: `expect(clock.advance(1000)).fails('text')`.
---@param ms integer
---@return any error
function clock.advance(ms) end

---Sets the date, also to the past. Call it before the test's other calls. Calling it again advances the clock to that time.
---@param time integer|string milliseconds since 1970, or a text such as '2026-03-29 03:00', in UTC unless it has an offset
---@return any error
function clock.set(time) end

---Returns `call`, `fcall`, `eval`, `start`, `watch` and the subscribing functions of a user with these rules: `user('+@read ~stock:*')`.
---@param rules string as ACL SETUSER takes them
---@param name? string the name of the new user
---@return redis
function user(rules, name) end

---In tests: calls a function of a library.
---@param name string
---@param keys? string|string[]
---@param args? string|number|(string|number)[]
---@return any reply
function redis.fcall(name, keys, args) end

---In tests: runs a script of the project.
---@param file string
---@param keys? string|string[]
---@param args? string|number|(string|number)[]
---@return any reply
function redis.eval(file, keys, args) end

---@class Watch
local watch = {}

---Returns the newest update, at first the present reply. The test fails if there is none.
---@return any reply
function watch.next() end

---Returns whether there is an update that `next` has not returned yet.
---@return boolean
function watch.changed() end

---In tests: subscribes to a read-only function as a live query.
---@param name string
---@param keys? string|string[]
---@param args? string|number|(string|number)[]
---@return Watch
function redis.watch(name, keys, args) end

---@class Subscription
local subscription = {}

---Returns the messages that have been published since the last call. For a pattern, each is `{channel, message}`.
---@return any[]
function subscription.messages() end

---In tests: subscribes to a channel.
---@param channel string
---@return Subscription
function redis.subscribe(channel) end

---In tests: subscribes to the channels that match a pattern.
---@param pattern string
---@return Subscription
function redis.psubscribe(pattern) end

---In tests: subscribes to a shard channel.
---@param channel string
---@return Subscription
function redis.ssubscribe(channel) end

---@class Started
local started = {}

---Returns the reply. While the command is blocked, the clock advances.
---@return any reply
function started.reply() end

---Returns whether the command is still blocked.
---@return boolean
function started.blocked() end

---In tests: sends a command as a new client, and returns when it has blocked or ended.
---@param command string
---@param ... string|number
---@return Started
function redis.start(command, ...) end
