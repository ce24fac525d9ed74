#!lua flags=no-writes
-- A script with one mistake of each kind.
-- @key stock (string) what is left
-- @arg amount (integer) how many
local stok = redis.call('GET', KEYS[1])
if stock then return stok end --> undefined: undefined variable 'stock': did you mean stok?
total = 5 --> global: 'total' is a global, and scripts cannot change globals: declare it local
if total > 3 then total = 3 end
function redeem() end --> global: 'redeem' is a global
string.trim = tostring --> global: the table string is read-only
local misspelt = 1
if mispelt then return end --> undefined: undefined variable 'mispelt': did you mean misspelt?
local s = string.fromat('%d', 1) --> undefined: there is no string.fromat: did you mean string.format? --> unused: 's' is never used: remove it
if redis.cal then return 1 end --> nil-field: there is no redis.cal: did you mean redis.call?

local function add(a, b) return a + b end
local function greet(name) return 'hello ' .. (name or 'you') end
local function never() end --> unused: the function 'never' is never used
add(1) --> arguments: add needs 'b' in line 16, and this call does not pass it
add(1, 2, 3) --> extra-arguments: add takes 2 arguments (line 16), this call has 3
greet()
redis.sha1hex() --> arguments: redis.sha1hex takes 1 argument, this call has 0
bit.lshift(1, 2, 3) --> extra-arguments: bit.lshift takes 2 arguments, this call has 3
redis.log(redis.LOG_NOTICE) --> arguments: redis.log takes at least 2 arguments, this call has 1
local m = {}
function m.one(x) return x end
function m.two(x) return x end
m.two = m.one
m.one(1, 2) --> extra-arguments: m.one takes 1 argument
m.two(1, 2)

redis.call('GTE', KEYS[1]) --> command: there is no command GTE: did you mean GET?
redis.call('GET', KEYS[1], 1) --> command: GET has a wrong number of arguments: GET key
redis.call('OBJECT', 'ENCODIN', KEYS[1]) --> command: there is no command OBJECT ENCODIN
redis.call('SUBSCRIBE', 'x') --> command: scripts cannot call SUBSCRIBE
redis.call('SET', KEYS[1], 1) --> command: SET writes, and the function has the flag no-writes
redis.call() --> command: redis.call needs the name of a command
local call, name = redis.call, 'HGET'
call(name, KEYS[1]) --> command: HGET has a wrong number of arguments: HGET key field
call('HEXISTS', 'config', 'x') --> keys: this key is not among KEYS: let the caller pass it
call('HEXISTS', 'config', 'y')
call('HEXISTS', 'user:' .. ARGV[1], 'y') --> keys: this key is built from an argument: let the caller pass it among KEYS
call('HEXISTS', KEYS[1] .. ':' .. ARGV[1], 'y')
call('GET', KEYS[2]) --> header: the comment above the function describes 1 of its keys: add -- @key for this one
if ARGV[2] == 'x' then return end --> header: the comment above the function describes 1 of its arguments: add -- @arg for this one

for _, k in ipairs(call('KEYS', '*')) do call('TYPE', k) end --> scan: KEYS scans the whole keyspace
local cursor = '0'
repeat
  local page = call('SCAN', cursor) --> scan: SCAN in a loop
  cursor = page[1]
until cursor == '0'

if call('GET', KEYS[1]) == nil then return end --> condition: a reply is never nil
if stok == nil or stok == false then return end
if ARGV[1] == 5 then return end --> condition: arguments are strings, and this comparison with a number is never true
if ARGV[1] > 5 then return end --> compare: arguments are strings, and this comparison with a number fails

if stok == ARGV[1] then
  return 1
else
  return 2
end
call('TYPE', KEYS[1]) --> unreachable: unreachable code: execution always ends at line 62
