#!lua NAME=bank
local function fail(text) return redis.error_reply(text) end
local function note(key) redis.call('SET', key, 1) end

redis.register_function{function_name = 'pay', flags = {'rollback'}, callback = function(keys, args) --> redis: flag rollback
  if not args[1] then return fail('BADARG amount') end
  if not redis.call('SET', keys[2], 1, 'NX') then return fail('BUSY nothing is written') end
  if args[2] then
    note(keys[1])
    return 1
  end
  if args[3] then return fail('BADARG the branch that wrote has returned') end
  if redis.call('DECRBY', keys[1], args[1]) < 0 then
    return redis.error_reply('POOR no funds') --> rollback: keeps the write in line 13
  end
  return {err = 'LATE too late'} --> rollback: redis.rollback
end}

redis.register_function{function_name = 'each', flags = {'rollback'}, callback = function(keys, args)
  for i = 1, #keys do
    if not args[i] then return fail('BADARG too few') end --> rollback: line 3
    note(keys[i])
  end
end}

redis.register_function('plain', function(keys)
  note(keys[1])
  if redis.protect then redis.protect(keys[1]) end
  redis.protect(keys[1]) --> redis: redis.protect
  return fail('NO no flag, no promise')
end)
