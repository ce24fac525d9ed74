#!lua name=roaring_rdb
-- The RDB formats of redis-roaring. Each is one string, little-endian, around the portable format of the RoaringFormatSpec:
--
--   32 bits   the byte PLAIN, a u32 count and that many u32; or the byte PORTABLE and a portable bitmap
--   64 bits   a u64 count of buckets; for each its upper 32 bits, and a portable bitmap of the lower ones
--
-- A portable bitmap has a cookie with the number of containers, and after RUN_COOKIE a bit for each that says whether it has runs.
-- Then come a u16 chunk and a u16 cardinality minus 1 for each, usually their u32 offsets, and their contents.

local module = redis.register_module{name = 'REDIS-ROARING', version = 10703, category = 'roaring'}
local store = redis.require('roaring_store')
local CHUNK_SIZE, LIST, RUNS, RUNS_MARK = store.CHUNK_SIZE, store.LIST, store.RUNS, store.RUNS_MARK
local check, form = module.check, store.form

local VERSION, PLAIN, PORTABLE = 1, 1, 2
local COOKIE, RUN_COOKIE = 12346, 12347
local MIN_WITH_OFFSETS = 4 -- containers, after RUN_COOKIE
local BUCKET_CHUNKS = 65536

-- Saving. A bucket is a list of entries. Its field `chunks` has the lower 16 bits of their chunks.

local function contents(bitmap, entry)
  if form(entry) == LIST then return entry end
  if form(entry) ~= RUNS then return store.bitset_of(bitmap, entry):read() end
  return struct.pack('<I2', (#entry - #RUNS_MARK) / 4) .. entry:sub(1, -1 - #RUNS_MARK)
end

-- Returns the beginning of a portable bitmap, and whether it needs offsets.
local function cookie(bucket)
  local flags = module.buffer(math.ceil(#bucket / 8))
  for i, entry in ipairs(bucket) do flags:set_bit(i - 1, form(entry) == RUNS) end
  if flags:count_bits() == 0 then return struct.pack('<I4I4', COOKIE, #bucket), true end
  return struct.pack('<I2I2', RUN_COOKIE, #bucket - 1) .. flags:read(), #bucket >= MIN_WITH_OFFSETS
end

local function portable(bitmap, bucket)
  local head, has_offsets = cookie(bucket)
  local headers, offsets, bodies = {}, {}, {}
  local offset = #head + 8 * #bucket
  for i, entry in ipairs(bucket) do
    headers[i] = struct.pack('<I2I2', bucket.chunks[i], store.cardinality(bitmap, entry) - 1)
    offsets[i], bodies[i] = has_offsets and struct.pack('<I4', offset) or '', contents(bitmap, entry)
    offset = offset + #bodies[i]
  end
  return head .. table.concat(headers) .. table.concat(offsets) .. table.concat(bodies)
end

-- Iterates over the upper 32 bits and the bucket of the integers that have them.
local function buckets(bitmap)
  local following = store.containers(bitmap)
  local chunk, entry = following()
  return function()
    if not chunk then return nil end
    local upper, bucket = math.floor(chunk / BUCKET_CHUNKS), {chunks = {}}
    while chunk and chunk < (upper + 1) * BUCKET_CHUNKS do
      local i = #bucket + 1
      bucket[i], bucket.chunks[i] = entry, chunk % BUCKET_CHUNKS
      chunk, entry = following()
    end
    return upper, bucket
  end
end

local function save32(bitmap, write)
  local _, bucket = buckets(bitmap)()
  write('s', string.char(PORTABLE) .. portable(bitmap, bucket or {}))
end

local function save64(bitmap, write)
  local parts = {''}
  for upper, bucket in buckets(bitmap) do parts[#parts + 1] = struct.pack('<I4', upper) .. portable(bitmap, bucket) end
  parts[1] = struct.pack('<I4I4', #parts - 1, 0)
  write('s', table.concat(parts))
end

-- Loading. The input is a table with the buffer `bytes`, the offset `at`, a scratch bitset, and the `last` chunk so far.
-- Each container gets its smallest form, so bitmaps with the same integers load alike.

local function open_input(read) return {bytes = module.buffer(read('s')), at = 0, scratch = store.new_scratch(), last = -1} end

local function take(input, size)
  check(input.at + size <= input.bytes:size(), 'the bitmap is truncated')
  input.at = input.at + size
  return input.bytes:read(input.at - size, size)
end

local function take_integer(input, size) return (struct.unpack('<I' .. size, take(input, size))) end

local function check_end(input) check(input.at == input.bytes:size(), 'there are bytes after the bitmap') end

local function load_container(bitmap, input, chunk, count, has_runs)
  check(chunk > input.last, 'the containers are not in order')
  local scratch = input.scratch
  if has_runs then
    local entry = take(input, 4 * take_integer(input, 2)) .. RUNS_MARK
    check(entry ~= RUNS_MARK and pcall(store.expand, scratch, bitmap, entry), 'a run is invalid')
  elseif count == 1 then -- the usual container of sparse 64-bit ids
    input.last = chunk
    return store.put(bitmap, chunk, take(input, 2), count)
  elseif count <= store.MAX_LIST then
    store.expand(scratch, bitmap, take(input, 2 * count))
  else
    scratch.bits:write(0, take(input, store.BITSET_BYTES))
  end
  check(scratch.bits:count_bits() == count, 'a container has the wrong cardinality')
  store.compress(bitmap, chunk, scratch, true)
  input.last = chunk
end

local function load_portable(bitmap, input, upper)
  local first = take_integer(input, 4)
  check(first == COOKIE or first % 2 ^ 16 == RUN_COOKIE, 'the cookie is unknown')
  local count = first == COOKIE and take_integer(input, 4) or math.floor(first / 2 ^ 16) + 1
  local flags = first ~= COOKIE and module.buffer(take(input, math.ceil(count / 8)))
  local headers = module.array('u16', take(input, 4 * count))
  if not flags or count >= MIN_WITH_OFFSETS then take(input, 4 * count) end
  for i = 1, count do
    load_container(bitmap, input, upper * BUCKET_CHUNKS + headers[2 * i - 1], headers[2 * i] + 1, flags and flags:bit(i - 1))
  end
end

local function load_plain(bitmap, input)
  local integers, lows = module.array('u32', take(input, 4 * take_integer(input, 4))), {}
  for i = 1, #integers do
    local chunk = math.floor(integers[i] / CHUNK_SIZE)
    lows[#lows + 1] = integers[i] % CHUNK_SIZE
    if i == #integers or math.floor(integers[i + 1] / CHUNK_SIZE) ~= chunk then
      check(chunk > input.last, 'the integers are not in order')
      store.clear(input.scratch)
      input.scratch.bits:set_bits_at(module.array('u16', lows), true)
      store.compress(bitmap, chunk, input.scratch, true)
      input.last, lows = chunk, {}
    end
  end
end

local function load32(bitmap, read)
  local input = open_input(read)
  local encoding = take_integer(input, 1)
  check(encoding == PLAIN or encoding == PORTABLE, 'the encoding is unknown')
  if encoding == PLAIN then load_plain(bitmap, input) else load_portable(bitmap, input, 0) end
  check_end(input)
end

local function load64(bitmap, read)
  local input = open_input(read)
  for _ = 1, take_integer(input, 8) do load_portable(bitmap, input, take_integer(input, 4)) end
  check_end(input)
end

redis.export{VERSION = VERSION, save32 = save32, load32 = load32, save64 = save64, load64 = load64}
