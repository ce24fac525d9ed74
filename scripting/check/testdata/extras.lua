#!lua name=extras
local math, date = redis.lua.math, redis.date --> redis: redis.lua --> redis: redis.date
local floor, ceil = math.floor, math.ciel --> nil-field: did you mean math.ceil
local seen = redis.lua.setmetatable({}, redis.lua.pcall) --> nil-field: there is no redis.lua.pcall
local rep = string.rep --> undefined: write redis.lua.string
local started = date.now() --> callback: redis.date.now cannot be called in a library's top level
local lucky = math.random(9) --> undefined: cannot be called while a library is loading
redis.register_function('f', function(keys, args)
  local month = date.format(date.now(), '%Y-%m', 'Europe/Berlin') .. math.random(9)
  date.format(started, '%Q') --> arguments: unsupported directive "%Q"
  date.parse(args[1], '%V', 'Europe/Berln') --> arguments: unsupported directive --> arguments: unknown time zone
  date.start_of(started, 'days') --> arguments: not 'days'
  date.startof(1) --> undefined: did you mean redis.date.start_of
  redis.crypto.hmac('md5', 'k', keys[1], 'b64') --> redis: redis.crypto --> arguments: not 'md5' --> arguments: not 'b64'
  redis.crypto.equal('a') --> arguments: redis.crypto.equal takes
  return {redis.base64.encode(month, 'url'), floor(lucky), ceil, seen, rep} --> redis: redis.base64
end)
redis.register_cron{name = 'a', schedule = '@daily', timezone = 'Mars/Olympus', callback = function() end} --> redis: register_cron --> arguments: unknown time zone
redis.register_cron{name = 'b', every = 5, timezone = 'UTC', callback = function() end} --> arguments: needs a 'schedule'
redis.register_cron{name = 'c', schedule = '0 0 L * 7', timezone = 'Asia/Tokyo', callback = function() end}
