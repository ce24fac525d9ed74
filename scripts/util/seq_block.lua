#!lua
-- @name seq_block
-- @purpose Allocate a block of consecutive numbers from a sequence.
-- @key counter (string) the last allocated number, no TTL: it must never decrease
-- @arg n (count) how many, 1 to 1000000000
-- @reply first (string) number of the block
-- @reply last (string) number of the block
-- @error OVERFLOW the numbers would pass 2^53-1
-- @complexity O(1)
-- @flags none
-- @since 0.1.0
-- @example FCALL seq_block 1 seq:{invoice} 100
-- include: shared/args.lua shared/protect.lua

local n = whole(ARGV[1], 1, 1000000000)
local bad = needs(n, 'n must be a whole number from 1 to 1000000000')
if bad then return bad end

local current = whole(redis.call('GET', KEYS[1]) or 0, 0, MAX_INT)
if not current or current > MAX_INT - n then
  return redis.error_reply('OVERFLOW the counter would exceed 2^53-1 (or is not a number)')
end
local last = int(current + n)
redis.call('SET', KEYS[1], last)
protect(KEYS[1])
return {int(current + 1), last}
