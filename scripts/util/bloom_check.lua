#!lua flags=no-writes
-- @name bloom_check
-- @purpose Test whether ids are in a sliding Bloom filter, without adding them.
-- @key current (string) as in bloom_add
-- @key previous (string) as in bloom_add
-- @arg bits (count) as in bloom_add
-- @arg hashes (count) as in bloom_add
-- @arg ids... (string) 1 or more; ids times hashes at most 1000
-- @reply known... (bool) for each id; true: probably seen, false: certainly not
-- @change It sees a new ttl once bloom_add has been called with it.
-- @complexity O(n) with n ids times hashes
-- @flags no-writes
-- @since 0.1.0
-- @example FCALL_RO bloom_check 2 bloom:{clicks}:a bloom:{clicks}:b 100000 7 click-1 click-2
-- include: util/shared/bloom.lua

local f, bad = parse_filter(ARGV, 3)
bad = needs(KEYS[1] ~= KEYS[2], 'current and previous must differ') or bad
if bad then return bad end

local reply = {}
for i = 3, #ARGV do
  local list = places(f, ARGV[i])
  reply[i - 2] = (has(KEYS[1], list) or has(KEYS[2], list)) and 1 or 0
end
return reply
