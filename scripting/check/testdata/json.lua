#!lua name=documents
redis.register_function{function_name = 'read', flags = {'no-writes'}, callback = function(keys, args)
  local json = redis.json --> redis: redis.json
  json.get(keys[1], '$.items[?@.n > 1]')
  json.get(keys[1], args[1])
  json.get(keys[1], '$.items[') --> command: position 9
  json.quary(keys[1], '$') --> undefined: redis.json.query
  json.query('fixed', '$') --> keys: not among
  json.get() --> arguments: redis.json.get takes
  json.set(keys[1], '$', 'not JSON') --> command: no-writes
  return json.null
end}
redis.register_function{function_name = 'write', flags = {'rollback'}, callback = function(keys) --> redis: flag rollback
  redis.json.merge(keys[1], '$', {a = 1})
  return redis.error_reply('ERR no') --> rollback: line 14
end}
redis.register_function('commands', function(keys)
  redis.call('JSON.SET', keys[1], '$.a', '"text"') --> redis: JSON.SET
  redis.call('JSON.SET', keys[1], '$.a', 'text') --> command: invalid JSON
  redis.call('JSON.SET', keys[1], '$.a') --> command: wrong number of arguments
  redis.call('JSON.STRAPPEND', keys[1], '"a b"') --> redis: JSON.STRAPPEND
  redis.call('JSON.TOGGLE', 1, 'my own', 3)
end)
redis.register_command{name = 'json.toggle', callback = function() return 1 end} --> redis: register_command
