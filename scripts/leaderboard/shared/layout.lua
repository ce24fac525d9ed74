-- The first release kept the parts of a board in keys of their own. Such a board is used in place:
--   m  BOARD:meta                     member to metadata; what info has is newer
--   d  BOARD:distinct, BOARD:counts   the distinct scores, and how many members have each
--   f  BOARD:stamps                   member to the name it is stored under; field '' is the sequence
-- Only this file builds names of keys. They have the board's hash tag.

-- sibling returns the key with that suffix if the board has a name as clients make them, and the caller can read
-- a hash there.
local function sibling(z, suffix)
  local fields = string.match(z, '^lb:{[^}]+}') and redis.acl_check_cmd('HLEN', z .. suffix)
    and redis.pcall('HLEN', z .. suffix)
  return type(fields) == 'number' and fields > 0 and z .. suffix
end

-- find_parts returns the letters of the parts that exist, nil if none does. A board that got its options without
-- them has not kept d and f up to date.
local function find_parts(z, has_options)
  if redis.call('ZCARD', z) == 0 then return nil end
  local parts = sibling(z, ':meta') and 'm' or ''
  if not has_options then
    parts = parts .. (sibling(z, ':counts') and 'd' or '') .. (sibling(z, ':stamps') and 'f' or '')
  end
  return parts ~= '' and parts or nil
end

-- check_parts fails, before anything is written, if a part has another type or the caller may not read it.
local function check_parts(b)
  if b.old_meta then redis.call('HLEN', b.old_meta) end
  if b.counts then redis.call('HLEN', b.counts) end
  if b.stamps then redis.call('HLEN', b.stamps) end
end

local function attach_parts(b, parts)
  b.parts = parts
  if string.match(parts, 'm') then b.old_meta, b.meta = b.z .. ':meta', true end
  if string.match(parts, 'd') then b.scores, b.counts = b.z .. ':distinct', b.z .. ':counts' end
  if string.match(parts, 'f') then b.stamps = b.z .. ':stamps' end
  check_parts(b)
end

-- legacy_metadata reads the fields m:<member> of info, and from part m what info lacks.
local function legacy_metadata(b, fields)
  local texts = redis.call('HMGET', b.info, unpack(fields))
  for i = 1, #fields do
    texts[i] = texts[i] or redis.call('HGET', b.old_meta, string.sub(fields[i], 3))
  end
  return texts
end

local function remove_from_parts(b, members)
  if b.old_meta then redis.call('HDEL', b.old_meta, unpack(members)) end
  if b.stamps then
    redis.call('HDEL', b.stamps, unpack(members))
    if redis.call('ZCARD', b.z) == 0 then redis.call('DEL', b.stamps) end
  end
end

-- refuse_old_call returns an error for a read that passes the board's options, as those of the first release did, with the
-- order in args[at]. It would take them for members. Every other such call fails on its arguments, or with NOBOARD.
local function refuse_old_call(b, args, at)
  if b.ranks or args[at] ~= 'desc' and args[at] ~= 'asc' or string.match(b.info, ':info$') then return nil end
  return needs(not string.match(args[1], '^m?d?f?$'), 'a call takes no options: give them to lb_create, and pass the keys board info')
end
