-- Keys that must outlast memory pressure.

-- protect keeps evald from evicting a key that this call has written. Redis has no such means.
local function protect(key)
  if key and redis.protect then
    redis.protect(key)
  end
end
