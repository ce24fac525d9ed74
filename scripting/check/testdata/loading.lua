#!lua name=loading
-- The top level of a library has few names, and reading another one raises an error.
local unpack = table.unpack or unpack --> undefined: write redis.lua.table --> undefined: write redis.lua.unpack
if redis.setresp then return end --> undefined: there is no redis.setresp while a library is loading
local pack = redis.lua.table.pack or unpack --> redis: redis.lua
local stored = redis
local module = redis.register_module{} --> redis: register_module
if module.hologram then module.hologram() end
redis.register_function('f', function() return stored.call('PING', pack) end) --> undefined: the top level has stored

local function owned(_, args)
  redis.call('GET', 'settings') --> keys: this key is not among
  return redis.call('GET', args[1]) --> owner-keys: built from an argument
end
redis.register_function{function_name = 'g', callback = owned, flags = {'run-as-owner'}} --> redis: run-as-owner
