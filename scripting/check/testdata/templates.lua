#!lua name=shop
local function nothing() end

-- @key hold=hold:{<show>}:<seat> (string)
-- @key count=hold:{<show>}:count (string)
-- @key log (list)
-- @arg show (string)
-- @arg seat (integer)
redis.register_function('shared', nothing)

-- @key from=sold:{<from>} (set) --> key-slot: sold:{<from>} and sold:{<to>}
-- @key to=sold:{<to>} (set)
-- @arg from (string)
-- @arg to (string)
redis.register_function('move', nothing)

-- @key user=user:<id> (hash) --> key-slot: user:<id> and user:count --> key-overlap: if id is "count"
-- @key users=user:count (string)
-- @arg id (string)
redis.register_function('untagged', nothing)

-- @key a=a (string)
-- @key b=b (string)
redis.register_function{function_name = 'single', callback = nothing, flags = {'no-cluster'}}

-- @key k=k:<typo> (string) --> header-syntax: <typo> names no @arg
redis.register_function('typo', nothing)
