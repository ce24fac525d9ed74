#!lua
-- @name fence_check
-- @purpose Accept and record a fencing token, unless a higher one has been seen.
-- @key mark (string) highest fence seen, no TTL: it must never decrease
-- @arg fence (integer) the fence the caller got with its lock, 1 to 2^53-1
-- @reply accepted (bool) false: a higher fence has been seen
-- @reply highest (integer) the highest fence seen
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL fence_check 1 fence:{report} 34
-- include: shared/args.lua lock/shared/fence.lua

local fence = whole(ARGV[1], 1, MAX_INT)
local bad = needs(fence, 'fence must be a whole number from 1 to 2^53-1')
if bad then return bad end

return pass_fence(KEYS[1], fence)
