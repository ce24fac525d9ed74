#!lua name=tenants
local function nothing() end

-- @key ready=q:{mail:<tenant>}:ready (zset) --> key-encoding: @key queue=mail:<tenant> (queue)
-- @key body=q:{mail:<tenant>}:body (hash)
-- @arg tenant (string)
redis.register_function('encoded', nothing)

-- @key entry=app:cache:users:{<id>} (hash) --> key-encoding: write <id!>
-- @arg id (string)
redis.register_function('prefixed', nothing)

-- @key jobs=<tenant> (queue)
-- @key used=used:{<tenant!>} (string)
-- @key entry=cache:<cache>:{<tenant!>} (hash)
-- @arg tenant (string)
-- @arg cache (string)
redis.register_function('verbatim', function(keys)
  return {keys[8], keys[9]} --> header: describes 8 of its keys
end)

-- @key used=used:{<org>} (string) --> key-encoding: used:{<tenant!>} does not
-- @arg org (string)
redis.register_function('twin', nothing)

-- @key jobs=<tenant> (queue) --> key-slot: q:{<tenant!>}:ready and stock:{<tenant>}
-- @key stock=stock:{<tenant>} (string)
-- @arg tenant (string)
redis.register_function('slots', nothing)

-- @key jobs=<id> (queue)
-- @key lock=lock:{<id>} (string)
-- @arg id (int64)
redis.register_function('numbered', nothing)
