#!lua
-- @name fenced_set
-- @purpose Write a value unless a higher fencing token has been seen, so that a stale lock holder cannot overwrite newer data.
-- @key mark (string) highest fence seen, no TTL: it must never decrease
-- @key target (any) the fenced key, overwritten by a string; no TTL unless ttl is given
-- @arg fence (integer) the fence the caller got with its lock, 1 to 2^53-1
-- @arg value (string) what to store
-- @arg [ttl] (ms) time to live of the value; without it the value stays
-- @reply written (bool) false: a higher fence has been seen
-- @reply highest (integer) the highest fence seen
-- @change Each write replaces the ttl of the value.
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL fenced_set 2 fence:{report} fenced:{report} 34 done 60000
-- include: shared/args.lua lock/shared/fence.lua

local fence, value, ttl = whole(ARGV[1], 1, MAX_INT), ARGV[2], whole(ARGV[3], 1, MAX_MS)
local bad = needs(fence, 'fence must be a whole number from 1 to 2^53-1')
  or needs(value, 'value is missing') or (ARGV[3] and needs_ms(ttl, 'ttl'))
if bad then return bad end

local reply = pass_fence(KEYS[1], fence)
if reply[1] == 1 then
  if ttl then
    redis.call('SET', KEYS[2], value, 'PX', int(ttl))
  else
    redis.call('SET', KEYS[2], value)
  end
  protect(KEYS[2])
end
return reply
