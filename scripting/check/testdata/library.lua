#!lua name=shop
-- A library: its functions get keys and arguments as parameters.
local money = redis.require('money') --> redis: Redis 7.0 has no redis.require
local call = redis.call --> undefined: there is no redis.call while a library is loading: use it inside a function
local limit = tonumber('5') --> undefined: there is no tonumber while a library is loading
redis.log(redis.LOG_NOTICE, limit)

local function left(keys) return tonumber(call('GET', keys[1]) or 0) end

-- @name redeem
-- @key stock (string) what is left
-- @arg [amount...] (integer) how many
local function redeem(keys, args)
  if args[1] == 5 then return end --> condition: arguments are strings
  if args[7] then return end
  if keys[2] then return end --> header: describes 1 of its keys
  if ARGV[1] then return end --> undefined: there is no ARGV in a library
  redis.call('SET', keys[1], money.cents(args[1]))
  redis.call('SET', 'total', left(keys)) --> keys: this key is not among the function's keys: let the caller pass it
  redis.call('HPEXPIRE', keys[1], 1, 'FIELDS', 1, 'f') --> redis: HPEXPIRE needs Redis 7.4
end
redis.register_function('redeem', redeem)

redis.register_function{
  function_name = 'left',
  flags = {'no-writes'},
  callback = function(keys)
    redis.call('DEL', keys[1]) --> command: DEL writes, and the function has the flag no-writes
    return left(keys)
  end,
}
