-- Renews the idle timeout of a session, but never beyond its deadline. Create it with HSET and PEXPIRE.
-- Move up to the function sess_touch to list, limit or revoke the sessions of a user.
-- @key session (hash) its optional field deadline is a Unix time in ms
-- @arg idle (ms) a fraction is rounded up
-- @reply ttl (ms) 0 if the session has ended
local ttl = math.ceil(tonumber(ARGV[1]) or 0)
if not (ttl > 0 and ttl < 1e15) then return redis.error_reply('ERR idle must be above 0 and below 1e15') end
local deadline = tonumber(redis.call('HGET', KEYS[1], 'deadline'))
if deadline then
  local time = redis.call('TIME')
  ttl = math.min(ttl, math.floor(deadline) - time[1] * 1000 - math.floor(time[2] / 1000))
end
local exists = redis.call('PEXPIRE', KEYS[1], ttl) == 1 -- a TTL of 0 or less deletes it
return exists and math.max(ttl, 0) or 0
