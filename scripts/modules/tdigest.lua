#!lua name=tdigest
-- Quantiles by the merging t-digest (Dunning and Ertl, 2019), with the commands and formats of RedisBloom.

local module = redis.register_module{name = 'bf', version = 80800, category = 'tdigest'}
local check, array = module.check, module.array

-- CENTROIDS has a mean and a weight for each centroid, in ascending order. PENDING has the observations that are not
-- merged yet. All are doubles. The field weight is that of the centroids.
local CENTROIDS, PENDING = 1, 2
local LARGEST, INFINITY, NAN, MAX_COMPRESSION, MAX_WEIGHT = 1.7976931348623157e308, 1 / 0, 0 / 0, 2 ^ 24, 2 ^ 62
local RESOLUTION, MAX_COMPRESSIONS = 2 ^ -50, 2 ^ 50 - 1
local ERR = 'ERR T-Digest: '
local BAD_COMPRESSION, BAD_KEYWORD = ERR .. 'error parsing compression parameter', ERR .. 'wrong keyword'
local BAD_QUANTILE, BAD_RANK = ERR .. 'quantile should be in [0,1]', ERR .. 'rank needs to be non negative'
local MISSING, NOT_FINITE = ERR .. 'key does not exist', ERR .. 'val parameter needs to be a finite number'

local function capacity(digest) return 6 * digest.compression + 10 end
local function pending(digest) return digest:buffer(PENDING):size() / 8 end
local function merged(digest) return digest:buffer(CENTROIDS):size() / 16 end

local function configure(digest, compression)
  check(compression >= 1 and compression % 1 == 0, ERR .. 'compression parameter needs to be a positive integer')
  check(compression <= MAX_COMPRESSION, ERR .. 'compression parameter is too large')
  digest.compression, digest.min, digest.max = compression, LARGEST, -LARGEST
  return digest
end

-- The point between a <= b at part / whole of the way.
local function between(a, b, part, whole)
  local x = a + (b - a) * part / whole
  if x <= b then return x end
  return math.max(a, math.min(b, a * (1 - part / whole) + b * (part / whole))) -- it has overflowed
end

-- A summary is a digest outside of a value: {records, count, total}. Its array of records begins with `count` centroids, as in CENTROIDS.
-- The loops over them touch nothing but arrays and numbers, so they run as machine code.

-- Merges two summaries into new records, and keeps the means in order. With `stride` 1, b has only means, whose weight is 1.
local function union(a, b, stride)
  local count, left, right = a.count + b.count, a.records, b.records
  local records, i, j, left_end, right_end = array('f64', 2 * count), 1, 1, 2 * a.count, stride * b.count
  for at = 1, 2 * count, 2 do
    if j > right_end or i <= left_end and left[i] <= right[j] then
      records[at], records[at + 1], i = left[i], left[i + 1], i + 2
    else
      records[at], records[at + 1], j = right[j], stride == 1 and 1 or right[j + 1], j + stride
    end
  end
  return {records = records, count = count, total = a.total + b.total}
end

-- Joins neighbours in place, up to a weight proportional to q(1 - q), so that the tails stay precise. With a huge total, q rounds
-- to 1 before the last centroid, so 1 - q has a lower bound.
local function join(s, compression)
  if s.count < 2 then return end
  local records, total, last = s.records, s.total, 2 * s.count - 1
  local scale = compression / (2 * math.pi * total * math.log(total))
  local at, mean, weight, before, limit = 1, records[1], records[2], 0, 0
  for i = 3, last, 2 do
    local next_mean, next_weight = records[i], records[i + 1]
    local joined = weight + next_weight
    local to, size = (before + joined) / total, joined * scale
    if i < last and size <= limit and size <= to * (to < 1 - RESOLUTION and 1 - to or RESOLUTION) then
      mean, weight = between(mean, next_mean, next_weight, joined), joined
    else
      records[at], records[at + 1] = mean, weight
      at, mean, weight, before = at + 2, next_mean, next_weight, before + weight
      local from = before / total
      limit = from * (from < 1 - RESOLUTION and 1 - from or RESOLUTION)
    end
  end
  records[at], records[at + 1], s.count = mean, weight, (at + 1) / 2
end

-- Makes a summary leave room for an observation. One pass of join may not, if the weights span many magnitudes.
local function fit(digest, s)
  local compression = digest.compression
  while s.count >= capacity(digest) do
    join(s, compression)
    compression = compression / 2
  end
  return s
end

local function compress(digest, s)
  join(s, digest.compression)
  return fit(digest, s)
end

-- Returns the summary of all observations. It changes nothing, so that followers can answer queries.
local function summarize(digest)
  local n, more = merged(digest), pending(digest)
  local centroids = n > 0 and digest:buffer(CENTROIDS):array('f64')
  local observations = more > 0 and array('f64', more):copy(digest:buffer(PENDING):array('f64')):sort()
  local s = union({records = centroids, count = n, total = digest.weight}, {records = observations, count = more, total = more}, 1)
  return more > 0 and compress(digest, s) or fit(digest, s) -- evald 0.2.0 may have stored too many centroids
end

local function store(digest, s, max_weight)
  check(s.total <= (max_weight or MAX_WEIGHT), ERR .. 'overflow detected')
  digest:buffer(CENTROIDS):set(s.records:bytes(1, 2 * s.count))
  digest:buffer(PENDING):resize(0)
  digest.weight, digest.compressions = s.total, digest.compressions + 1
end

local Digest = module.type{
  name = 'TDIS-TYPE', version = 1, fields = {'compression', 'min', 'max', 'weight', 'compressions'},
  rdb = {
    version = 0,
    save = function(d, write)
      local s = summarize(d)
      write('dddiiiidd', d.compression, d.min, d.max, capacity(d), s.count, 0,
        math.min(d.compressions + math.min(pending(d), 1), MAX_COMPRESSIONS), s.total, 0)
      for i = 1, s.count do write('d', s.records[2 * i - 1]) end
      for i = 1, s.count do write('d', s.records[2 * i]) end
    end,
    load = function(digest, read)
      configure(digest, read('d'))
      local min, max, _, count, unmerged, compressions, total = read('ddiiiidd')
      local records, mean, sum = {}, -LARGEST, 0
      check(count >= 0 and compressions >= 0 and compressions <= MAX_COMPRESSIONS
        and math.abs(min) <= LARGEST and math.abs(max) <= LARGEST, 'invalid header')
      for i = 1, count do
        mean = math.max(read('d'), mean) -- rounding can leave neighbours out of order
        check(mean <= LARGEST, 'invalid mean')
        records[2 * i - 1], records[2 * i] = mean, 0
      end
      for i = 1, count do
        local weight = read('d')
        records[2 * i], sum = weight, sum + check(weight >= 1 and weight, 'invalid weight')
      end
      if math.abs(total - sum) < sum * 2 ^ -40 then sum = total end -- they differ only by rounding
      if unmerged ~= 0 then -- RedisBloom neither merges nor writes a lone observation
        check(unmerged == 1 and count == 0, 'unmerged centroids are missing')
        records, count, sum = {min, 1}, 1, 1
      end
      local s = {records = array('f64', records), count = count, total = sum}
      store(digest, fit(digest, s), 1.5 * MAX_WEIGHT) -- save has added the pending observations
      digest.min, digest.max, digest.compressions = min, max, compressions
    end,
  },
}

local function open(key) return check(Digest.open(key), MISSING) end

-- Returns the distribution of n centroids as the corners of a line. Centroid i has the corners 2i and 2i + 1. A single observation
-- spans one rank, and a larger centroid is a point in the middle of its ranks. The result has these columns of doubles:
--   2n      the records of its summary
--   2n + 2  the ranks of the corners
--   n + 2   the values: the minimum, the means and the maximum
--   n + 1   the weight of the first 0 to n centroids
--   1       the total
local function curve(digest)
  local s, before = summarize(digest), 0
  local records, n = s.records, s.count
  local line, corners, values, sums = array('f64', 6 * n + 6), 2 * n, 4 * n + 3, 5 * n + 5
  for i = 1, n do
    local mean, weight = records[2 * i - 1], records[2 * i]
    local inset = weight > 1 and weight / 2 or 0
    line[2 * i - 1], line[2 * i] = mean, weight
    line[corners + 2 * i], line[corners + 2 * i + 1] = before + inset, before + weight - inset
    before = before + weight
    line[values + i], line[sums + i] = mean, before
  end
  line[values - 1], line[values], line[sums - 1], line[sums + n + 1] = before, digest.min, digest.max, s.total
  return line:bytes()
end

-- Returns the curve, n and the total.
local function open_curve(digest)
  local bytes = digest:memo(curve)
  local line, size = array('f64', bytes), #bytes / 8
  return line, size / 6 - 1, line[size]
end

local function minimum(line, n) return line[4 * n + 3] end
local function maximum(line, n) return line[5 * n + 4] end

local function value_at(line, n, rank)
  if rank < 1 then return minimum(line, n) end
  local last = 4 * n + 2
  local i = line:search(rank, 2 * n + 1, last)
  while i <= last and rank >= line[i] do i = i + 1 end
  if i > last then return maximum(line, n) end
  local from, values = line[i - 1], 3 * n + 3 -- corner c is at 2n + c, and its value at 4n + 3 + floor(c / 2)
  return between(line[values + math.floor((i - 1) / 2)], line[values + math.floor(i / 2)], rank - from, line[i] - from)
end

-- The number of smaller observations plus half of the equal ones.
local function rank_of(line, n, total, value)
  local corners, values, sums = 2 * n, 4 * n + 3, 5 * n + 5
  if value < line[values] then return 0 elseif value > line[values + n + 1] then return total end
  local i = line:search(value, values + 1, values + n) - values
  local beyond = i
  while beyond <= n and line[values + beyond] == value do beyond = beyond + 1 end
  if beyond > i then
    local smaller = line[sums + i - 1]
    return smaller + (line[sums + beyond - 1] - smaller) / 2
  end
  local from, to = line[values + i - 1] / 2, line[values + i] / 2
  return between(line[corners + 2 * i - 1], line[corners + 2 * i], value / 2 - from, to - from)
end

-- Makes the callback of a command that answers each of its arguments from the curve.
local function query(answer)
  return function(key, arguments)
    local line, n, total = open_curve(open(key))
    for i = 1, #arguments do arguments[i] = answer(line, n, total, arguments[i]) end
    return arguments
  end
end

local function by_rank(line, n, total, rank, ascending, beyond)
  check(rank >= 0, BAD_RANK)
  return {double = total == 0 and NAN or rank >= total and beyond or value_at(line, n, ascending)}
end

local function extreme(field)
  return function(key)
    local digest = open(key)
    return {double = digest.weight + pending(digest) > 0 and digest[field] or NAN}
  end
end

module.command{
  syntax = 'TDIGEST.CREATE key [COMPRESSION compression:integer]',
  summary = 'Creates an empty t-digest.',
  flags = {'fast'},
  errors = {compression = BAD_COMPRESSION, syntax = BAD_KEYWORD, arity = "ERR wrong number of arguments for 'tdigest.create' command"},
  callback = function(key, compression)
    check(not Digest.open(key), ERR .. 'key already exists')
    configure(Digest.create(key), compression or 100)
    return module.OK
  end,
}

module.command{
  syntax = 'TDIGEST.RESET key',
  summary = 'Removes all observations from a t-digest.',
  flags = {'fast'},
  callback = function(key)
    local compression = open(key).compression
    configure(Digest.create(key), compression)
    return module.OK
  end,
}

module.command{
  syntax = 'TDIGEST.ADD key value:number...',
  summary = 'Adds observations to a t-digest.',
  errors = {value = ERR .. 'error parsing val parameter'},
  callback = function(key, values)
    local digest = open(key)
    local buffer, count, first = digest:buffer(PENDING), #values, 1
    repeat
      local at = buffer:size()
      local room = capacity(digest) - 1 - merged(digest) - at / 8
      if room <= 0 then
        check(values[first] - values[first] == 0, NOT_FINITE)
        store(digest, summarize(digest))
        at, room = 0, math.max(1, capacity(digest) - 1 - merged(digest))
      end
      local last, min, max = first + room - 1, digest.min, digest.max
      if last > count then last = count end
      buffer:resize(at + 8 * (last - first + 1))
      for i = first, last do
        local value = values[i]
        if value - value ~= 0 then check(false, NOT_FINITE) end
        if value < min then min, digest.min = value, value end
        if value > max then max, digest.max = value, value end
        buffer:set_f64(at, value)
        at = at + 8
      end
      first = last + 1
    until first > count
    return module.OK
  end,
}

module.command{
  syntax = 'TDIGEST.MERGE destination:key numkeys:count source:readkey... [COMPRESSION compression:integer] [OVERRIDE]',
  summary = 'Merges t-digests into one.',
  errors = {numkeys = ERR .. 'numkeys needs to be a positive integer', compression = BAD_COMPRESSION, syntax = BAD_KEYWORD,
    arity = "ERR wrong number of arguments for 'tdigest.merge' command"},
  callback = function(key, sources, compression, override)
    local old = Digest.open(key)
    if old and not override then
      table.insert(sources, 1, key)
      compression = compression or old.compression
    end
    local queue, min, max, finest = {}, LARGEST, -LARGEST, 1
    for i, name in ipairs(sources) do
      local source = open(name)
      local line, n, total = open_curve(source)
      queue[i] = {records = line, count = n, total = total}
      min, max, finest = math.min(min, source.min), math.max(max, source.max), math.max(finest, source.compression)
    end
    queue[2] = queue[2] or {count = 0, total = 0} -- join needs records that it may change
    for i = 1, #queue - 1 do queue[#queue + 1] = union(queue[2 * i - 1], queue[2 * i], 2) end
    local digest = configure(Digest.create(key), compression or finest)
    store(digest, compress(digest, queue[#queue]))
    digest.min, digest.max = min, max
    return module.OK
  end,
}

module.command{
  syntax = 'TDIGEST.MIN key',
  summary = 'Returns the smallest observation of a t-digest.',
  flags = {'no-writes', 'fast'},
  callback = extreme('min'),
}

module.command{
  syntax = 'TDIGEST.MAX key',
  summary = 'Returns the largest observation of a t-digest.',
  flags = {'no-writes', 'fast'},
  callback = extreme('max'),
}

module.command{
  syntax = 'TDIGEST.QUANTILE key quantile:number...',
  summary = 'Estimates the values below which the given fractions of the observations lie.',
  flags = {'no-writes', 'fast'},
  errors = {quantile = ERR .. 'error parsing quantile'},
  callback = query(function(line, n, total, q)
    check(q >= 0 and q <= 1, BAD_QUANTILE)
    return {double = total > 0 and value_at(line, n, q * total) or NAN}
  end),
}

module.command{
  syntax = 'TDIGEST.CDF key value:number...',
  summary = 'Estimates the fractions of the observations that lie below the given values.',
  flags = {'no-writes', 'fast'},
  errors = {value = ERR .. 'error parsing cdf'},
  callback = query(function(line, n, total, value) return {double = total > 0 and rank_of(line, n, total, value) / total or NAN} end),
}

module.command{
  syntax = 'TDIGEST.RANK key value:number...',
  summary = 'Estimates how many observations are smaller than each value.',
  flags = {'no-writes', 'fast'},
  errors = {value = ERR .. 'error parsing value'},
  callback = query(function(line, n, total, value)
    return total == 0 and -2 or value < minimum(line, n) and -1 or math.ceil(rank_of(line, n, total, value) - 0.5)
  end),
}

module.command{
  syntax = 'TDIGEST.REVRANK key value:number...',
  summary = 'Estimates how many observations are larger than each value.',
  flags = {'no-writes', 'fast'},
  errors = {value = ERR .. 'error parsing value'},
  callback = query(function(line, n, total, value)
    return total == 0 and -2 or value > maximum(line, n) and -1 or total - math.floor(rank_of(line, n, total, value) + 0.5)
  end),
}

module.command{
  syntax = 'TDIGEST.BYRANK key rank:integer...',
  summary = 'Estimates the values at the given ranks, where 0 is the smallest.',
  flags = {'no-writes', 'fast'},
  errors = {rank = ERR .. 'error parsing rank'},
  callback = query(function(line, n, total, rank) return by_rank(line, n, total, rank, rank, INFINITY) end),
}

module.command{
  syntax = 'TDIGEST.BYREVRANK key rank:integer...',
  summary = 'Estimates the values at the given ranks, where 0 is the largest.',
  flags = {'no-writes', 'fast'},
  errors = {rank = ERR .. 'error parsing rank'},
  callback = query(function(line, n, total, rank) return by_rank(line, n, total, rank, total - 1 - rank, -INFINITY) end),
}

module.command{
  syntax = 'TDIGEST.TRIMMED_MEAN key low:number high:number',
  summary = 'Estimates the mean of the observations between two quantiles.',
  flags = {'no-writes'},
  errors = {low = ERR .. 'error parsing low_cut_percentile', high = ERR .. 'error parsing high_cut_percentile'},
  callback = function(key, low, high)
    local line, n, total = open_curve(open(key))
    check(math.min(low, high) >= 0 and math.max(low, high) <= 1,
      ERR .. 'low_cut_percentile and high_cut_percentile should be in [0,1]')
    check(low < high, ERR .. 'low_cut_percentile should be lower than high_cut_percentile')
    local from, to, values, sums, sum = math.floor(low * total), math.ceil(high * total), 4 * n + 3, 5 * n + 5, 0
    for i = 1, n do
      sum = sum + line[values + i] * math.max(0, math.min(line[sums + i], to) - math.max(line[sums + i - 1], from))
    end
    return {double = sum / (to - from)}
  end,
}

module.command{
  syntax = 'TDIGEST.INFO key',
  summary = 'Returns the size and settings of a t-digest.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local d = open(key)
    return {ordered = {{ok = 'Compression'}, d.compression, {ok = 'Capacity'}, capacity(d),
      {ok = 'Merged nodes'}, merged(d), {ok = 'Unmerged nodes'}, pending(d),
      {ok = 'Merged weight'}, d.weight, {ok = 'Unmerged weight'}, pending(d), {ok = 'Observations'}, d.weight + pending(d),
      {ok = 'Total compressions'}, d.compressions, {ok = 'Memory usage'}, 80 + 16 * capacity(d)}} -- as in RedisBloom
  end,
}
