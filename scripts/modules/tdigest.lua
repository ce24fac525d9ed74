#!lua name=tdigest
-- Quantiles by the merging t-digest (Dunning and Ertl, 2019), with the commands and formats of RedisBloom.

local module = redis.register_module{name = 'bf', version = 80800, category = 'tdigest'}
local check = module.check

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

-- A summary is a digest in Lua tables: {means, weights, total}. union merges two, and keeps the means in order.
local function union(a, b)
  local means, weights, left, right, i, j = {}, {}, a.means, b.means, 1, 1
  for n = 1, #left + #right do
    if not right[j] or left[i] and left[i] <= right[j] then
      means[n], weights[n], i = left[i], a.weights[i], i + 1
    else
      means[n], weights[n], j = right[j], b.weights[j], j + 1
    end
  end
  return {means = means, weights = weights, total = a.total + b.total}
end

-- Joins neighbours up to a weight proportional to q(1 - q), so that the tails stay precise. With a huge total, q rounds
-- to 1 before the last centroid, so 1 - q has a lower bound.
local function join(s, compression)
  local means, weights, total, n, before = {s.means[1]}, {s.weights[1]}, s.total, 1, 0
  local scale = compression / (2 * math.pi * total * math.log(total))
  local old_means, old_weights, count = s.means, s.weights, #s.means
  for i = 2, count do
    local mean, weight = old_means[i], old_weights[i]
    local joined = weights[n] + weight
    local from, to, size = before / total, (before + joined) / total, joined * scale
    if i < count and size <= from * (from < 1 - RESOLUTION and 1 - from or RESOLUTION)
      and size <= to * (to < 1 - RESOLUTION and 1 - to or RESOLUTION) then
      means[n], weights[n] = between(means[n], mean, weight, joined), joined
    else
      before, n = before + weights[n], n + 1
      means[n], weights[n] = mean, weight
    end
  end
  return {means = means, weights = weights, total = total}
end

-- Returns a summary that leaves room for an observation. One pass of join may not, if the weights span many magnitudes.
local function fit(digest, s)
  local compression = digest.compression
  while #s.means >= capacity(digest) do s, compression = join(s, compression), compression / 2 end
  return s
end

local function compress(digest, s) return fit(digest, join(s, digest.compression)) end

-- Returns the summary of all observations. It changes nothing, so that followers can answer queries.
local function summarize(digest)
  local centroids, n, more = digest:buffer(CENTROIDS), merged(digest), pending(digest)
  local means, weights = module.array('f64', n + more), module.array('f64', n + more):fill(1)
  if n > 0 then
    means:slice(1, n):copy(centroids:array('f64', 0, n, 16))
    weights:slice(1, n):copy(centroids:array('f64', 8, n, 16))
  end
  if more > 0 then
    means:slice(n + 1):copy(digest:buffer(PENDING):array('f64'))
    means:sort(weights)
  end
  local s = {means = means:list(), weights = weights:list(), total = digest.weight + more}
  return more > 0 and compress(digest, s) or fit(digest, s) -- evald 0.2.0 may have stored too many centroids
end

local function store(digest, s, max_weight)
  check(s.total <= (max_weight or MAX_WEIGHT), ERR .. 'overflow detected')
  local centroids, n = digest:buffer(CENTROIDS), #s.means
  centroids:resize(16 * n)
  if n > 0 then
    centroids:array('f64', 0, n, 16):copy(module.array('f64', s.means))
    centroids:array('f64', 8, n, 16):copy(module.array('f64', s.weights))
  end
  digest:buffer(PENDING):resize(0)
  digest.weight, digest.compressions = s.total, digest.compressions + 1
end

local Digest = module.type{
  name = 'TDIS-TYPE', version = 1, fields = {'compression', 'min', 'max', 'weight', 'compressions'},
  rdb = {
    version = 0,
    save = function(d, write)
      local s = summarize(d)
      write('dddiiiidd', d.compression, d.min, d.max, capacity(d), #s.means, 0,
        math.min(d.compressions + math.min(pending(d), 1), MAX_COMPRESSIONS), s.total, 0)
      for _, mean in ipairs(s.means) do write('d', mean) end
      for _, weight in ipairs(s.weights) do write('d', weight) end
    end,
    load = function(digest, read)
      configure(digest, read('d'))
      local min, max, _, count, unmerged, compressions, total = read('ddiiiidd')
      local s = {means = {}, weights = {}, total = 0}
      check(count >= 0 and compressions >= 0 and compressions <= MAX_COMPRESSIONS
        and math.abs(min) <= LARGEST and math.abs(max) <= LARGEST, 'invalid header')
      for i = 1, count do
        s.means[i] = math.max(read('d'), s.means[i - 1] or -LARGEST) -- rounding can leave neighbours out of order
        check(s.means[i] <= LARGEST, 'invalid mean')
      end
      for i = 1, count do
        s.weights[i] = read('d')
        s.total = s.total + check(s.weights[i] >= 1 and s.weights[i], 'invalid weight')
      end
      if math.abs(total - s.total) < s.total * 2 ^ -40 then s.total = total end -- they differ only by rounding
      if unmerged ~= 0 then -- RedisBloom neither merges nor writes a lone observation
        check(unmerged == 1 and count == 0, 'unmerged centroids are missing')
        s = {means = {min}, weights = {1}, total = 1}
      end
      store(digest, fit(digest, s), 1.5 * MAX_WEIGHT) -- save has added the pending observations
      digest.min, digest.max, digest.compressions = min, max, compressions
    end,
  },
}

local function open(key) return check(Digest.open(key), MISSING) end

-- Returns the distribution of n centroids as the corners of a line. Centroid i has the corners 2i and 2i + 1. A single observation
-- spans one rank, and a larger centroid is a point in the middle of its ranks. The result has these columns of doubles:
--   2n + 2  the ranks of the corners
--   n + 2   the values: the minimum, the means and the maximum
--   n + 1   the weight of the first 0 to n centroids
--   1       the total
local function curve(digest)
  local s, before = summarize(digest), 0
  local n = #s.means
  local line, values, sums = module.array('f64', 4 * n + 6), 2 * n + 3, 3 * n + 5
  for i, weight in ipairs(s.weights) do
    local inset = weight > 1 and weight / 2 or 0
    line[2 * i], line[2 * i + 1] = before + inset, before + weight - inset
    before = before + weight
    line[values + i], line[sums + i] = s.means[i], before
  end
  line[values - 1], line[values], line[sums - 1], line[#line] = before, digest.min, digest.max, s.total
  return line:bytes()
end

local function minimum(line, n) return line[2 * n + 3] end
local function maximum(line, n) return line[3 * n + 4] end

local function value_at(line, n, rank)
  if rank < 1 then return minimum(line, n) end
  local corners, values = 2 * n + 2, 2 * n + 3
  local i = line:search(rank, 1, corners)
  while i <= corners and rank >= line[i] do i = i + 1 end
  if i > corners then return maximum(line, n) end
  local from = line[i - 1]
  return between(line[values + math.floor((i - 1) / 2)], line[values + math.floor(i / 2)], rank - from, line[i] - from)
end

-- The number of smaller observations plus half of the equal ones.
local function rank_of(line, n, total, value)
  if value < minimum(line, n) then return 0 elseif value > maximum(line, n) then return total end
  local values, sums = 2 * n + 3, 3 * n + 5
  local i = line:search(value, values + 1, values + n) - values
  local beyond = i
  while beyond <= n and line[values + beyond] == value do beyond = beyond + 1 end
  if beyond > i then
    local smaller = line[sums + i - 1]
    return smaller + (line[sums + beyond - 1] - smaller) / 2
  end
  local from, to = line[values + i - 1] / 2, line[values + i] / 2
  return between(line[2 * i - 1], line[2 * i], value / 2 - from, to - from)
end

-- Makes the callback of a command that answers each of its arguments from the curve.
local function query(answer)
  return function(key, arguments)
    local bytes = open(key):memo(curve)
    local line, size = module.array('f64', bytes), #bytes / 8
    for i = 1, #arguments do arguments[i] = answer(line, (size - 6) / 4, line[size], arguments[i]) end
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
  errors = {compression = BAD_COMPRESSION, syntax = BAD_KEYWORD},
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
    local buffer = digest:buffer(PENDING)
    for i = 1, #values do
      local value = values[i]
      if value - value ~= 0 then check(false, NOT_FINITE) end
      if merged(digest) + buffer:size() / 8 >= capacity(digest) - 1 then store(digest, summarize(digest)) end
      if value < digest.min then digest.min = value end
      if value > digest.max then digest.max = value end
      local at = buffer:size()
      buffer:resize(at + 8)
      buffer:set_f64(at, value)
    end
    return module.OK
  end,
}

module.command{
  syntax = 'TDIGEST.MERGE destination:key numkeys:count source:readkey... [COMPRESSION compression:integer] [OVERRIDE]',
  summary = 'Merges t-digests into one.',
  errors = {numkeys = ERR .. 'numkeys needs to be a positive integer', compression = BAD_COMPRESSION, syntax = BAD_KEYWORD},
  callback = function(key, sources, compression, override)
    local old = Digest.open(key)
    if old and not override then
      table.insert(sources, 1, key)
      compression = compression or old.compression
    end
    local queue, min, max, finest = {}, LARGEST, -LARGEST, 1
    for i, name in ipairs(sources) do
      local source = open(name)
      queue[i] = summarize(source)
      min, max, finest = math.min(min, source.min), math.max(max, source.max), math.max(finest, source.compression)
    end
    for i = 1, #sources - 1 do queue[#queue + 1] = union(queue[2 * i - 1], queue[2 * i]) end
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
    local s = summarize(open(key))
    check(math.min(low, high) >= 0 and math.max(low, high) <= 1,
      ERR .. 'low_cut_percentile and high_cut_percentile should be in [0,1]')
    check(low < high, ERR .. 'low_cut_percentile should be lower than high_cut_percentile')
    local from, to, before, sum = math.floor(low * s.total), math.ceil(high * s.total), 0, 0
    for i, weight in ipairs(s.weights) do
      sum = sum + s.means[i] * math.max(0, math.min(before + weight, to) - math.max(before, from))
      before = before + weight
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
