-- The lease of an attempt at an idempotent request. Its record outlives it by the ms in the field keep, so that a late completion
-- finds its token and fingerprint. Without that field, as in earlier releases, the lease is the record's TTL.
-- include: shared/args.lua

-- lease_left returns the ms until the lease ends. They are negative after that.
local function lease_left(record, keep)
  return redis.call('PTTL', record) - (tonumber(keep) or 0)
end

local function set_lease(record, lock, keep)
  redis.call('PEXPIRE', record, int(lock + (tonumber(keep) or 0)))
end
