-- Renews the idle timeout of a session, but never beyond its deadline. Create it with HSET and PEXPIRE.
-- Move up to the function sess_touch to list, limit or revoke the sessions of a user.
-- @key session (hash) its optional field deadline is a Unix time in ms
-- @arg idle (ms)
-- @reply ttl (ms) 0 if the session has ended
local ttl = tonumber(ARGV[1])
local deadline = tonumber(redis.call('HGET', KEYS[1], 'deadline'))
if deadline then
  local time = redis.call('TIME')
  ttl = math.min(ttl, deadline - time[1] * 1000 - math.floor(time[2] / 1000))
end
local exists = redis.call('PEXPIRE', KEYS[1], ttl) == 1 -- a TTL of 0 or less deletes it
return exists and math.max(ttl, 0) or 0
