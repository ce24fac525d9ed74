#!lua name=flags
local function f(_, args)
  args[1] = tonumber(args[1])
  return args[1] > 5
end
redis.register_function{function_name = 'a', callback = f, flags = {'No-Writes', 'allow_oom'}} --> flag: did you mean allow-oom?
redis.register_function{function_name = 'b', callback = f, flags = {'blocking'}} --> flag: no flag 'blocking'
redis.register_function{function_name = 'c', callback = f, flags = {'rollback'}} --> redis: no flag rollback
