#!lua name=timeseries_rdb
-- The type, and RedisTimeSeries's format for it. Versions 2 to 9 are read, and 8 is written.
--
-- A compressed chunk there has its first sample in the header, and then a stream of bits, lowest first, with a time and a
-- value in turn (Pelkonen et al., "Gorilla", 2015). A time is the change of the interval: up to six 1 bits choose its width.
-- A value is the XOR with its predecessor: 0 for none, 10 and the bits of the last window, or 11, a new window and its bits.

local module = redis.register_module{name = 'timeseries', version = 11214, category = 'timeseries'}
local check, int64 = module.check, redis.int64
local store = redis.require('timeseries')
local RECORD, ZERO, FOREVER, EXACT, later, plus = store.RECORD, store.ZERO, store.FOREVER, store.EXACT, store.later, store.plus
local columns, put_run, newest, refill_head, each_run = store.columns, store.put_run, store.newest, store.refill_head, store.each_run
local count_unexpired = store.count_unexpired
local aggregation = redis.require('timeseries_aggregate')
local MIN, MAX, SUM, AVG, COUNT_ALL = aggregation.MIN, aggregation.MAX, aggregation.SUM, aggregation.AVG, aggregation.COUNT_ALL
local counts = aggregation.counts
local FIRST, RANGE, STD_P, TWA, SMALL = aggregation.FIRST, aggregation.RANGE, aggregation.STD_P, aggregation.TWA, aggregation.SMALL
local bucket_bounds, new_bucket, aggregate = aggregation.bucket_bounds, aggregation.new_bucket, aggregation.aggregate
local linking = redis.require('timeseries_links')
local SOURCE, DESTINATION, RESTORED, MAX_LABELS = linking.SOURCE, linking.DESTINATION, linking.RESTORED, linking.MAX_LABELS
local unpack_list, pack_list, index, get_rule = linking.unpack_list, linking.pack_list, linking.index, linking.get_rule
local add_rule = linking.add_rule

local WIDTHS, LONGEST_SAMPLE = '\5\8\11\15\32\64', 6 + 64 + 13 + 64

local function read_time(read) return int64.from_halves(read('q')) end

local function write_times(write, ...)
  for _, time in ipairs{...} do write('q', int64.new(time):halves()) end
end

local function read_gorilla(read)
  local size, n, used, high, low = read('iiiq')
  local first = read_time(read)
  local bits = module.buffer((select(-1, read('qqqiis'))))
  check(bits:size() == size and used >= 0 and used <= size * 8 and n >= 0 and n <= 1 + used / 2, 'wrong size of a chunk')
  local records, xor = module.buffer(n * RECORD), module.buffer(8)
  local times, values = columns(records)
  local at, trailing, width = 0, 32, 0
  high, low = bit.tobit(high), bit.tobit(low)
  for record = 0, (n - 1) * RECORD, RECORD do
    if record > 0 then
      local ones = 0
      while ones < 6 and bits:bit(at + ones) do ones = ones + 1 end
      at = at + (ones < 6 and ones + 1 or 6)
      if ones > 0 then
        local length = WIDTHS:byte(ones)
        local change = bits:bits(at, length)
        records:set_i64(record, length < 64 and change >= 2 ^ (length - 1) and change - 2 ^ length or change)
        at = at + length
      end
      if bits:bit(at) then
        if bits:bit(at + 1) then
          width = bits:bits(at + 7, 6) + 1
          trailing, at = 64 - bits:bits(at + 2, 5) - width, at + 11
        end
        xor:set_i64(0, 0)
        xor:set_bits(trailing, width, bits:bits(at + 2, width))
        high, low, at = bit.bxor(high, xor:i32(4)), bit.bxor(low, xor:i32(0)), at + 1 + width
      end
      at = at + 1
    end
    records:set_i32(record + 8, low)
    records:set_i32(record + 12, high)
  end
  if n > 0 then
    times:accumulate()
    times[1] = first
    times:accumulate()
  end
  return times, values
end

local function read_plain(read)
  read('q')
  local n, _, records = read('iis')
  check(n >= 0 and n * RECORD <= #records, 'wrong size of a chunk')
  return columns(module.buffer(records:sub(1, n * RECORD)))
end

-- Returns a visitor of runs that fills chunks, and a function that ends the last. Each chunk is a list of arguments for write.
local function gorilla_writer(size, chunks)
  local bits, xor, n, at = nil, module.buffer(8), 0, 0
  local first, first_high, first_low, time, interval, high, low, leading, trailing
  local function finish()
    local t1, t2 = int64.new(first):halves()
    local t3, t4 = int64.new(time):halves()
    local t5, t6 = int64.new(interval):halves()
    chunks[#chunks + 1] = {'iiiqqqqqiis', size, n, at, first_high, first_low, t1, t2, t3, t4, t5, t6, high, low, leading, trailing, bits}
  end
  local function begin(t, h, l)
    bits, at, n, leading, trailing = module.buffer(size), 0, 0, 32, 32
    first, first_high, first_low, time, interval, high, low = t, h, l, t, 0, h, l
  end
  local function put(width, x)
    bits:set_bits(at, width, x)
    at = at + width
  end
  local function put_time(t)
    local change = t - time - interval
    local ones, near = 1, tonumber(change)
    while ones < 6 and (near >= 2 ^ (WIDTHS:byte(ones) - 1) or near < -2 ^ (WIDTHS:byte(ones) - 1)) do ones = ones + 1 end
    put(math.min(ones + 1, 6), 2 ^ ones - 1)
    put(WIDTHS:byte(ones), ones < 6 and near % 2 ^ WIDTHS:byte(ones) or change)
    time, interval = t, t - time
  end
  local function put_value(h, l)
    xor:set_i32(0, bit.bxor(l, low))
    xor:set_i32(4, bit.bxor(h, high))
    local before, after = math.min(31, 32 - select(2, math.frexp(xor:u32(4)))), xor:next_bit(0)
    if before >= leading and after >= trailing and before + after - leading - trailing < 11 then
      put(2, 1)
    else
      leading, trailing = before, after
      put(13, 3 + leading * 4 + (63 - leading - trailing) * 128)
    end
    put(64 - leading - trailing, xor:bits(trailing, 64 - leading - trailing))
    high, low = h, l
  end
  begin(ZERO, 0, 0)
  return function(times, values, i, j)
    local halves = module.array('u32', values:bytes(i, j)):list()
    times = times[j] < EXACT and module.array('f64', j - i + 1):copy(times:slice(i, j)):list() or times:list(i, j)
    for k = 1, #times do
      local t, h, l = times[k], halves[2 * k], halves[2 * k - 1]
      if n == 0 or at + LONGEST_SAMPLE > size * 8 then
        if n > 0 then finish() end
        begin(t, h, l)
      else
        if t - time == interval then time, at = t, at + 1 else put_time(t) end
        if h == high and l == low then at = at + 1 else put_value(h, l) end
      end
      n = n + 1
    end
  end, finish
end

local function plain_writer(size, chunks)
  local capacity, records, n = math.floor(size / RECORD), module.buffer(size), 0
  local function finish()
    local high, low = records:i64(0):halves()
    chunks[#chunks + 1] = {'qiis', high, low, n, size, records}
  end
  return function(times, values, i, j)
    while i <= j do
      if n == capacity then
        finish()
        records, n = module.buffer(size), 0
      end
      local more = math.min(j - i + 1, capacity - n)
      records:array('i64', n * RECORD, more, RECORD):copy(times:slice(i, i + more - 1))
      records:array('f64', n * RECORD + 8, more, RECORD):copy(values:slice(i, i + more - 1))
      i, n = i + more, n + more
    end
  end, finish
end

local function write_open_bucket(write, kind, b)
  local LARGEST = 1.7976931348623157e308
  if kind == MIN or kind == MAX or kind == RANGE then -- each has only its own bound
    write('dd', kind == MIN and -LARGEST or math.max(b.max, -LARGEST), kind == MAX and LARGEST or math.min(b.min, LARGEST))
  elseif kind == AVG then
    write('ddi', b.scale == 1 and b.sum or aggregate(b, AVG), b.n, b.scale == 1 and 0 or 1)
  elseif kind == FIRST then
    write('di', b.v1, b.n == 0 and 1 or 0)
  elseif kind == TWA then
    write('d', b.area)
    write_times(write, b.t2)
    write('d', b.v2)
    write_times(write, later(b.start, ZERO), plus(b.last, 1), b.since, b.t2)
    write('iii', b.n == 0 and 1 or 0, b.n, 0)
  elseif kind >= STD_P and kind < TWA then
    write('ddi', b.sum, b.squares, b.n)
  else
    write('d', kind == SUM and b.sum or counts(kind) and b.n or b.v2)
  end
end

local function read_open_bucket(read, version, kind, b)
  if kind == MIN or kind == MAX or kind == RANGE then
    b.max, b.min = read('dd')
    if version < 6 then read('s') end
  elseif kind == AVG then
    b.sum, b.n = read('dd')
    if version >= 4 and read('i') ~= 0 then b.sum, b.scale = b.sum * SMALL * b.n, SMALL end
  elseif kind == FIRST then
    b.v1 = read('d')
    if version >= 3 and read('i') ~= 0 then b.n = 0 end
  elseif kind == TWA then
    b.area, b.t2, b.v2 = read('d'), read_time(read), read('d')
    read('qq')
    b.since, b.n = read_time(read), select(4, read('qiii'))
    check(b.since >= 0 and b.t2 >= 0, 'wrong times in a rule')
  elseif kind >= STD_P and kind < TWA then
    b.sum, b.squares, b.n = read('ddi')
  else
    b[kind == SUM and 'sum' or counts(kind) and 'n' or 'v2'] = read('d')
    if version >= 3 and version < 7 then read('i') end
  end
  check(b.n >= 0 and b.n < 2 ^ 52 and b.n % 1 == 0, 'wrong count in a rule')
end

local function read_rule(s, read, version, key)
  local link, rule = {key, read('s'), RESTORED}, {duration = read_time(read)}
  rule.align, rule.kind = version >= 6 and read_time(read) or ZERO, read('i')
  check(rule.kind >= MIN and rule.kind <= COUNT_ALL, 'a rule has an aggregator that is not supported')
  check(rule.duration > 0 and rule.align >= 0, 'wrong times in a rule')
  local start = read_time(read)
  local b = new_bucket(bucket_bounds(later(start, ZERO), rule.duration, rule.align))
  b.n = version >= 9 and read('i') == 0 and 0 or 1
  read_open_bucket(read, version, rule.kind, b)
  add_rule(s, link, rule, start >= 0 and b.n > 0 and b or nil)
end

local function set_ignore(s, time, value)
  s.ignore_time, s.ignore_value, s.ignores = time, value, time > 0 and 1 or 0
end

local function load_series(s, read, version)
  check(version >= 2, 'the format is that of RedisTimeSeries 1.2 or earlier')
  local key, labels, last = read('s'), {}, -1
  s.retention, s.chunk_size, s.compressed = read_time(read), read('i'), 1 - read('i') % 2
  read('qdq') -- the newest sample and the count, which the chunks also give
  s.policy = version >= 3 and read('i') or 0
  if read('i') ~= 0 then s.origin = pack_list{read('s'), key, RESTORED} end
  if version >= 8 then set_ignore(s, read_time(read), read('d')) end
  check(s.retention >= 0 and s.chunk_size > 0 and s.policy >= 0 and s.policy <= 6 and s.ignore_time >= 0, 'wrong settings')
  s.chunk_size = math.min(math.max(48, math.ceil(s.chunk_size / 8) * 8), 2 ^ 20) -- early versions took any size
  for i = 1, read('i') do labels[2 * i - 1], labels[2 * i] = read('ss') end
  check(#labels <= 2 * MAX_LABELS, 'too many labels')
  s.labels = pack_list(labels)
  for _ = 1, read('i') do read_rule(s, read, version, key) end
  index(s)
  for _ = 1, read('i') do
    local times, values = (s.compressed == 1 and read_gorilla or read_plain)(read)
    local n = #times
    if n > 0 then
      check(times[1] > last and (n == 1 or module.array('i64', n - 1):copy(times:slice(2)):add(times:slice(1, n - 1), -1):min() > 0),
        'the samples are out of order')
      local sum = values:sum()
      if sum ~= sum then s.has_nan = 1 end
      put_run(s, times, values, 1, n)
      last = times[n]
    end
  end
  refill_head(s)
end

-- The result depends only on the unexpired samples, not on their chunks here: migration compares it.
local function save_series(s, write)
  local labels, origin, chunks, last, value = unpack_list(s.labels), unpack_list(s.origin), {}, newest(s)
  write('k')
  write_times(write, s.retention, s.chunk_size, 1 + s.compressed, last or 0)
  write('diii', value or 0, count_unexpired(s), s.policy, origin[SOURCE] and 1 or 0)
  if origin[SOURCE] then write('s', origin[SOURCE]) end
  write_times(write, s.ignore_time)
  write('di', s.ignore_value, #labels / 2)
  for _, text in ipairs(labels) do write('s', text) end
  write('i', s.rules)
  for i, link in ipairs(unpack_list(s.links)) do
    local rule, b = get_rule(s, i)
    write('s', link[DESTINATION])
    write_times(write, rule.duration, rule.align, rule.kind, b.n > 0 and b.start or -1)
    write_open_bucket(write, rule.kind, b)
  end
  local visit, finish = (s.compressed == 1 and gorilla_writer or plain_writer)(s.chunk_size, chunks)
  each_run(s, ZERO, FOREVER, false, visit)
  finish()
  write('i', #chunks)
  for _, chunk in ipairs(chunks) do write(unpack(chunk)) end
end

-- A copy takes no part in rules. Only a series that is restored under the name in its payload is the original.
local function copy_series(s, restored_as)
  local first, origin = unpack_list(s.links)[1], unpack_list(s.origin)
  if restored_as and restored_as == (first and first[SOURCE] or origin[DESTINATION]) then return end
  s.rules, s.links, s.origin = 0, '', ''
  s:buffer(2):resize(0)
  index(s)
end

local Series = module.type{
  name = 'TSDB-TYPE', version = 1,
  fields = {'chunk_size', 'rules', 'ignores', 'sealed', 'bytes', 'compressed', 'policy', 'has_nan', 'retention:int64',
    'ignore_time:int64', 'ignore_value', 'labels:string', 'links:string', 'origin:string'},
  rdb = {version = 8, newest = 9, save = save_series, load = load_series, copy = copy_series},
}

redis.export{
  set_ignore = set_ignore, Series = Series,
}
