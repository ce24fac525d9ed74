-- The first release took the index before the session, and gave the reason of a refusal as a word.

local function legacy_sess_create(run, keys, args)
  local index_first = not string.find(keys[1], args[1], 1, true)
    or string.find(keys[1], 'idx$') and string.sub(keys[2], -#args[1]) == args[1]
  if #keys ~= 2 or not index_first then return run(keys, args) end
  local reply = run({keys[2], keys[1]}, args)
  if reply.err or reply[1] == 1 then return reply end
  return {0, reply[1] == 0 and 'LIMIT' or 'EXISTS'}
end
