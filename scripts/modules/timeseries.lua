#!lua name=timeseries
-- Time series, with the commands and formats of RedisTimeSeries. The libraries timeseries*.lua form one module.
-- This one stores the samples. Times are int64 values.
--
-- Buffer 1, the head, has the newest samples as records of a time and a value. It is empty only if the series is.
-- Map 1 has the older ones in chunks, each under its last time: a 16-bit count, a column of times and one of values.
-- A run is a range of two such columns. Runs are numbered like the chunks, and the head is the last.

local module = redis.register_module{name = 'timeseries', version = 11214, category = 'timeseries'}
local int64 = redis.int64

local RECORD, HEAD_BYTES, CHUNK_SAMPLES, CHUNK_OVERHEAD = 16, 4096, 2048, 32
local EXPIRED_PER_SEAL = 64 -- chunks
local ZERO, FOREVER, EXACT, NAN = int64.new(0), int64.max, 2 ^ 51, 0 / 0

local function earlier(a, b) return a < b and a or b end
local function later(a, b) return a > b and a or b end
local function plus(time, span) return (time >= EXACT or span >= EXACT) and time > FOREVER - span and FOREVER or time + span end

-- Returns a time as a number if arithmetic on that is exact, because it allocates nothing.
local function narrow(time) return time < EXACT and tonumber(time) or time end

local function chunk_key(time) return module.key(int64.new(time)) end
local function chunk_samples(chunk) return (struct.unpack('<H', chunk)) end

local function columns(records)
  return records:array('i64', 0, nil, RECORD), records:array('f64', 8, nil, RECORD)
end

local function encode(s, times, values, i, j)
  local count = struct.pack('<H', j - i + 1)
  if s.compressed == 0 then return count .. times:bytes(i, j) .. values:bytes(i, j) end
  return count .. times:pack('delta', i, j) .. values:pack('xor', i, j)
end

local function decode(s, chunk)
  if s.compressed == 0 then
    local n, bytes = chunk_samples(chunk), module.buffer(chunk)
    return bytes:array('i64', 2, n), bytes:array('f64', 2 + 8 * n, n)
  end
  local times, offset = module.unpack('i64', chunk, 2)
  return times, (module.unpack('f64', chunk, offset))
end

-- Stores a run as chunks. No other chunk may overlap it.
local function put_run(s, times, values, i, j)
  if i > j then return end
  local chunk = j - i < CHUNK_SAMPLES and encode(s, times, values, i, j)
  if not chunk or #chunk > s.chunk_size + 2 and j - i > 2 then
    local middle = math.floor((i + j) / 2)
    put_run(s, times, values, i, middle)
    return put_run(s, times, values, middle + 1, j)
  end
  s:map(1):set(chunk_key(times[j]), chunk)
  s.sealed, s.bytes = s.sealed + j - i + 1, s.bytes + #chunk + CHUNK_OVERHEAD
end

-- Removes the chunk of a rank, and returns it.
local function take_chunk(s, rank)
  local key, chunk = s:map(1):at(rank)
  s:map(1):delete(key)
  s.sealed, s.bytes = s.sealed - chunk_samples(chunk), s.bytes - #chunk - CHUNK_OVERHEAD
  return chunk
end

-- Returns elements 1 to i of one array, `gap` zeros, and the elements from j on of another.
local function splice(kind, a, i, gap, b, j)
  local joined = module.array(kind, i + gap + #b - j + 1)
  joined:slice(1, i):copy(a:slice(1, i))
  joined:slice(i + gap + 1):copy(b:slice(j))
  return joined
end

local function get_run(s, rank)
  local _, chunk = s:map(1):at(rank)
  if chunk then return decode(s, chunk) end
  return columns(s:buffer(1))
end

-- Returns the number of the first run that ends at or after a time, or else that of the head.
local function run_at(s, time) return (s:map(1):rank(chunk_key(time))) end

local function newest(s)
  local head = s:buffer(1)
  local size = head:size()
  if size > 0 then return head:i64(size - RECORD), head:f64(size - 8) end
end

-- Returns the earliest time that the retention keeps. Older samples may still be stored.
local function horizon(s)
  local retention, last = s.retention, newest(s)
  return last and retention > 0 and last > retention and last - retention or ZERO
end

-- Moves all samples of the head but the newest to a chunk: to the last one, if they are likely to fit.
local function seal(s)
  local head, chunks = s:buffer(1), s:map(1)
  local times, values = columns(head)
  local n, _, last = #times - 1, chunks:at(-1)
  local held = last and chunk_samples(last)
  if last and held + n <= CHUNK_SAMPLES and #last / held * (held + n) <= s.chunk_size then
    local old_times, old_values = decode(s, take_chunk(s, -1))
    times, values = splice('i64', old_times, held, 0, times, 1), splice('f64', old_values, held, 0, values, 1)
  end
  put_run(s, times, values, 1, #times - 1)
  head:move(0, n * RECORD, RECORD)
  head:resize(RECORD)
  for _ = 1, math.min(run_at(s, horizon(s)) - 1, EXPIRED_PER_SEAL) do take_chunk(s, 1) end
end

-- Gives an empty head the newest sample of the chunks.
local function refill_head(s)
  local head = s:buffer(1)
  if head:size() > 0 or s.sealed == 0 then return end
  local times, values = decode(s, take_chunk(s, -1))
  put_run(s, times, values, 1, #times - 1)
  head:set(times:bytes(#times) .. values:bytes(#times))
end

-- Stores a sample if it is newer than all others, and returns whether it was.
local function append(s, time, value)
  local head = s:buffer(1)
  local size = head:size()
  if size > 0 and time <= head:i64(size - RECORD) then return false end
  if size >= HEAD_BYTES or size >= s.chunk_size then
    seal(s)
    size = RECORD
  end
  head:resize(size + RECORD)
  head:set_i64(size, time)
  head:set_f64(size + 8, value)
  return true
end

-- Stores any sample. If its time is taken, resolve(old, new) gives the value, or nil to refuse. Returns whether it was stored.
local function upsert(s, time, value, resolve)
  local rank, head = run_at(s, time), s:buffer(1)
  local times, values = get_run(s, rank)
  local i, taken = times:search(time)
  if taken then value = resolve(values[i], value) end
  if not value then return false end
  if rank <= s:map(1):count() then
    local rest = taken and i + 1 or i
    times, values = splice('i64', times, i - 1, 1, times, rest), splice('f64', values, i - 1, 1, values, rest)
    times[i], values[i] = time, value
    take_chunk(s, rank)
    put_run(s, times, values, 1, #times)
  elseif taken then
    values[i] = value
  else
    local size, at = head:size(), (i - 1) * RECORD
    head:resize(size + RECORD)
    head:move(at + RECORD, at, size - at)
    head:set_i64(at, time)
    head:set_f64(at + 8, value)
    if size >= math.min(HEAD_BYTES, s.chunk_size) then seal(s) end
  end
  return true
end

-- Returns the first and the last index of the times in a range.
local function within(times, from, to)
  local j, found = times:search(to)
  return (times:search(from)), found and j or j - 1
end

-- Removes the samples of a range, and returns how many they were. Only the chunks at its ends are decoded.
local function remove(s, from, to)
  if from > to then return 0 end
  local head, first, last = s:buffer(1), run_at(s, from), run_at(s, to)
  local before = s.sealed + head:size() / RECORD
  for rank = last, first, -1 do
    if rank > s:map(1):count() then
      local i, j = within(columns(head), from, to)
      head:move((i - 1) * RECORD, j * RECORD, head:size() - j * RECORD)
      head:resize(head:size() - (j - i + 1) * RECORD)
    elseif rank == first or rank == last then
      local times, values = decode(s, take_chunk(s, rank))
      local i, j = within(times, from, to)
      times, values = splice('i64', times, i - 1, 0, times, j + 1), splice('f64', values, i - 1, 0, values, j + 1)
      put_run(s, times, values, 1, #times)
    else
      take_chunk(s, rank)
    end
  end
  refill_head(s)
  return before - s.sealed - head:size() / RECORD
end

-- Follows any change that can move the horizon back from `oldest`. It removes the expired samples that this would revive.
local function keep_expired(s, oldest)
  if horizon(s) < oldest then remove(s, ZERO, oldest - 1) end
end

-- Calls visit(times, values, i, j) for the unexpired samples of a range, run by run, until it returns true. Returns whether it did.
local function each_run(s, from, to, reverse, visit)
  from = later(from, horizon(s))
  if from > to then return false end
  local first, last = 1, 1
  if s.sealed > 0 then first, last = run_at(s, from), run_at(s, to) end
  for rank = reverse and last or first, reverse and first or last, reverse and -1 or 1 do
    local times, values = get_run(s, rank)
    local i, j = within(times, from, to)
    if i <= j and visit(times, values, i, j) then return true end
  end
  return false
end

local function count_unexpired(s)
  local from, n = horizon(s), s.sealed + s:buffer(1):size() / RECORD
  if from == 0 then return n end
  local rank = run_at(s, from)
  for i = 1, rank - 1 do n = n - chunk_samples(select(2, s:map(1):at(i))) end
  return n - (get_run(s, rank):search(from) - 1)
end

redis.export{
  RECORD = RECORD, ZERO = ZERO, FOREVER = FOREVER, EXACT = EXACT, NAN = NAN, earlier = earlier, later = later, plus = plus,
  narrow = narrow, columns = columns, put_run = put_run, get_run = get_run, run_at = run_at, newest = newest, horizon = horizon,
  refill_head = refill_head, append = append, upsert = upsert, within = within, remove = remove, keep_expired = keep_expired,
  each_run = each_run, count_unexpired = count_unexpired,
}
