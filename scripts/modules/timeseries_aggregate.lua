#!lua name=timeseries_aggregate
-- Aggregation. A bucket is a table that sums up samples, which it gets in the order of time:
-- start and last are its bounds, n counts the samples, and t1, v1 and t2, v2 are the first and the latest.
-- sum is scaled by `scale` once it has overflowed. area lies under the line through the samples, from the time `since` on.

local module = redis.register_module{name = 'timeseries', version = 11214, category = 'timeseries'}
local store = redis.require('timeseries')
local ZERO, FOREVER, EXACT, NAN, earlier, later = store.ZERO, store.FOREVER, store.EXACT, store.NAN, store.earlier, store.later
local plus, narrow, get_run, run_at, horizon, within = store.plus, store.narrow, store.get_run, store.run_at, store.horizon, store.within
local each_run = store.each_run

local MIN, MAX, SUM, AVG, COUNT, FIRST, LAST, RANGE, STD_P, STD_S, VAR_S, TWA = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 12, 13
local COUNT_NAN, COUNT_ALL = 14, 15
local AGGREGATORS = {'min', 'max', 'sum', 'avg', 'count', 'first', 'last', 'range', 'std.p', 'std.s', 'var.p', 'var.s', 'twa', 'countnan',
  'countall'}
local SMALL, HUGE = 2 ^ -64, 1 / 0
local PAIR_BYTES = 128 -- of a time and a value, or of a label, in a reply
local MANY_ROWS = 8 -- from so many on, module.rows is faster than a table for each

-- Returns the place of a word in a list, in any case.
local function place_of(word, list)
  word = word:lower()
  for n = 1, #list do
    if list[n] == word then return n end
  end
end

local function counts(kind) return kind == COUNT or kind >= COUNT_NAN end

-- Returns whether an aggregator takes a value. Most skip NaN.
local function takes(kind, value) return kind == COUNT_ALL or (value ~= value) == (kind == COUNT_NAN) end

local function bucket_bounds(time, duration, align)
  local offset = (time - align) % duration
  return offset < time and time - offset or 0, plus(time, duration - offset - 1)
end

local function new_bucket(start, last)
  return {start = start, last = last, n = 0, sum = 0, scale = 1, squares = 0, min = HUGE, max = -HUGE}
end

local function include(b, kind, time, value)
  if b.n == 0 then
    b.t1, b.v1, b.since, b.area = time, value, time, 0
  elseif kind == TWA then
    b.area = b.area + (b.v2 + value) * tonumber(time - b.t2) / 2
  end
  if kind == AVG and b.scale == 1 and math.abs(b.sum + value) == math.huge then b.sum, b.scale = b.sum * SMALL, SMALL end
  b.n, b.sum, b.squares, b.t2, b.v2 = b.n + 1, b.sum + value * b.scale, b.squares + value * value, time, value
  if value < b.min then b.min = value end
  if value > b.max then b.max = value end
end

-- Includes a run for a time-weighted average. Its times are numbers, so that the loop can be compiled.
local function include_area(b, times, values, i, j)
  if b.n == 0 then
    include(b, TWA, times[i], values[i])
    i = i + 1
  end
  local area, time, value = b.area, tonumber(b.t2), b.v2
  for k = i, j do
    area = area + (value + values[k]) * (times[k] - time) / 2
    time, value = times[k], values[k]
  end
  b.n, b.area, b.t2, b.v2 = b.n + j - i + 1, area, time, value
end

-- Includes a run, and computes only what the aggregator needs.
local function include_run(b, kind, times, values, i, j)
  if kind == TWA and type(times[j]) == 'number' then return include_area(b, times, values, i, j) end
  if kind == MIN or kind == MAX or kind == RANGE then
    if kind ~= MAX then b.min = math.min(b.min, values:min(i, j) or b.min) end
    if kind ~= MIN then b.max = math.max(b.max, values:max(i, j) or b.max) end
  elseif kind == FIRST or kind == LAST then
    b.v1, b.v2 = b.v1 or values[i], values[j]
  elseif not counts(kind) then
    local sum = kind ~= TWA and b.scale == 1 and b.sum + values:sum(i, j)
    if not sum or sum - sum ~= 0 then -- the order matters, or the sum is not finite
      for k = i, j do include(b, kind, times[k], values[k]) end
      return
    end
    b.sum = sum
    if kind >= STD_P then b.squares = b.squares + values:dot(values:slice(i, j), i, j) end
  end
  b.n = b.n + j - i + 1
end

local function interpolate(time, t1, v1, t2, v2) return v1 + tonumber(time - t1) * (v2 - v1) / tonumber(t2 - t1) end

-- Extends a bucket's area back to a time, along the line from an earlier sample, if there is one.
local function reach_back(b, to, time, value)
  if not time then return end
  b.area, b.since = b.area + (interpolate(to, time, value, b.t1, b.v1) + b.v1) * tonumber(b.t1 - to) / 2, to
end

-- Returns a bucket's aggregate. A time-weighted average extends up to `to`, along the line to a later sample, if there is one.
local function aggregate(b, kind, to, time, value)
  local n = b.n
  if kind == AVG then return b.sum / n / b.scale end
  if kind == MIN then return b.min end
  if kind == MAX then return b.max end
  if kind == SUM then return b.sum end
  if counts(kind) then return n end
  if kind == FIRST then return b.v1 end
  if kind == LAST then return b.v2 end
  if kind == RANGE then return b.max - b.min end
  if kind == TWA then
    local area, stop = b.area, time and to or b.t2
    if time then area = area + (b.v2 + interpolate(to, b.t2, b.v2, time, value)) * tonumber(to - b.t2) / 2 end
    return stop == b.since and b.v2 or area / tonumber(stop - b.since)
  end
  local spread = b.squares - b.sum * b.sum / n
  local variance = (n == 1 or spread < 0) and 0 or spread / ((kind == STD_S or kind == VAR_S) and n - 1 or n)
  return kind <= STD_S and math.sqrt(variance) or variance
end

-- A query has from, to and count, and may have: reverse; min and max of values; the sorted list `only` of times;
-- and kind, duration, align, shift and empty for aggregation, with the list `kinds` of all its aggregators.
-- `extra` is a time and a value after those of the series.

local function visit_lists(visit, times, values)
  return #times > 0 and visit(module.array('i64', times), module.array('f64', values), 1, #times)
end

-- Returns a visitor that passes on the samples that the query's filters allow.
local function filtered(q, kind, visit)
  local min, max = q.min, q.max
  return function(times, values, i, j)
    local kept_times, kept_values, n = {}, {}, 0
    for k = i, j do
      local value = values[k]
      if (not min or value >= min and value <= max) and (not kind or takes(kind, value))
        and (not q.only or select(2, q.only:search(times[k]))) then
        n = n + 1
        kept_times[n], kept_values[n] = times[k], value
      end
    end
    return visit_lists(visit, kept_times, kept_values)
  end
end

-- each_run for only the listed times. It decodes no chunk that lies between them.
local function each_listed(s, only, from, to, visit)
  local found_times, found_values, rank, times, values = {}, {}, nil, nil, nil
  local first, last = within(only, later(from, horizon(s)), to)
  for k = first, last do
    local at = run_at(s, only[k])
    if at ~= rank then rank, times, values = at, get_run(s, at) end
    local i, found = times:search(only[k])
    if found then found_times[#found_times + 1], found_values[#found_values + 1] = only[k], values[i] end
  end
  return visit_lists(visit, found_times, found_values)
end

-- each_run for the samples that the query's filters allow. An aggregation gets only those that it takes.
local function each_match(s, q, extra, from, to, reverse, visit)
  local kind = (q.kind == COUNT_NAN or q.kind ~= COUNT_ALL and s.has_nan == 1) and q.kind
  if kind or q.min or q.only then visit = filtered(q, kind, visit) end
  local function visit_extra() return extra and extra[1] >= from and extra[1] <= to and visit_lists(visit, {extra[1]}, {extra[2]}) end
  if reverse and visit_extra() then return end
  if q.only and each_listed(s, q.only, from, to, visit) or not q.only and each_run(s, from, to, reverse, visit) then return end
  if not reverse then visit_extra() end
end

-- Returns the time and value of the nearest match before a time, or with `after`, after it. It may lie outside the query's range.
local function neighbor(s, q, extra, time, after)
  if after and time == FOREVER then return end
  local t, v
  each_match(s, q, extra, after and time + 1 or ZERO, after and FOREVER or time - 1, not after, function(times, values, i, j)
    t, v = times[after and i or j], values[after and i or j]
    return true
  end)
  return t, v
end

-- Returns the reply for a value. RESP2 has RedisTimeSeries's words for those that are not finite: Java and JavaScript parse no others.
local function value_reply(x)
  if x - x == 0 or module.protocol() == 3 then return {double = x} end
  return x ~= x and 'NaN' or x > 0 and 'Infinity' or '-Infinity'
end

-- Appends rows of a time and a value to a list that has n, and returns the new number.
local function append_samples(samples, n, times, values, reverse)
  for k = reverse and #times or 1, reverse and 1 or #times, reverse and -1 or 1 do
    n = n + 1
    samples[n] = {times[k], value_reply(values[k])}
  end
  return n
end

-- Returns the reply for arrays of times and values.
local function rows_reply(times, values)
  local sum = values:sum()
  if sum - sum == 0 or module.protocol() == 3 then return module.rows(times, values) end
  local samples = {}
  append_samples(samples, 0, times:list(), values:list())
  return samples
end

local function reversed_samples(s, q, extra)
  local samples, n, count = {}, 0, q.count
  each_match(s, q, extra, q.from, q.to, true, function(times, values, i, j)
    i = math.max(i, j - (count - n) + 1)
    n = append_samples(samples, n, times:list(i, j), values:list(i, j), true)
    return n == count
  end)
  return samples
end

local function raw_samples(s, q, extra)
  if q.reverse then return reversed_samples(s, q, extra) end
  local all_times, all_values, n, count = {}, {}, 0, q.count
  each_match(s, q, extra, q.from, q.to, false, function(times, values, i, j)
    j = math.min(j, i + (count - n) - 1)
    all_times[#all_times + 1], all_values[#all_values + 1], n = times:bytes(i, j), values:bytes(i, j), n + j - i + 1
    return n == count
  end)
  if n == 0 then return {} end
  return rows_reply(module.array('i64', table.concat(all_times)), module.array('f64', table.concat(all_values)))
end

-- Returns the time from which on a reverse query finds one more bucket than it needs.
local function reverse_start(s, q, extra)
  local from, needed = nil, q.count + 1
  each_match(s, q, extra, q.from, q.to, true, function(times, _, i, j)
    while true do
      if from then j = times:search(from, i, j) - 1 end
      if j < i or needed == 0 then return needed == 0 end
      from, needed = bucket_bounds(times[j], q.duration, q.align), needed - 1
    end
  end)
  return needed == 0 and later(from, q.from) or q.from
end

local function index_after(times, time, i, j)
  local k, found = times:search(time, i, j)
  return found and k + 1 or k
end

-- Calls open(start, last, previous) for each bucket that has samples, oldest first, and fills the bucket that it returns. One more than
-- the query's count gives the last its neighbor. Returns that last bucket.
local function each_bucket(s, q, extra, open)
  local b, kind, duration, align, count = nil, q.kind, narrow(q.duration), narrow(q.align), q.count
  local from = q.reverse and count < math.huge and reverse_start(s, q, extra) or q.from
  local n, adjacent = 0, false
  each_match(s, q, extra, from, q.to, false, function(times, values, i, j)
    if kind == TWA and times[#times] < EXACT then times = module.array('f64', #times):copy(times) end
    if b then -- it may continue in this run
      local stop = index_after(times, b.last, i, j)
      if stop > i then include_run(b, kind, times, values, i, stop - 1) end
      i = stop
    end
    while i <= j do
      if n > count then return true end
      local stop, start, last = i, nil, nil
      if adjacent and b.last < EXACT - duration then -- trying the next bucket is cheaper than reading a time, which allocates
        start, last = b.last + 1, b.last + duration
        stop = index_after(times, last, i, j)
      end
      if stop == i then
        start, last = bucket_bounds(narrow(times[i]), duration, align)
        stop, adjacent = index_after(times, last, i, j), b and start - 1 == b.last
      end
      b, n = open(start, last, b), n + 1
      include_run(b, kind, times, values, i, stop - 1)
      i = stop
    end
  end)
  return b
end

local function fill_buckets(s, q, extra)
  local buckets = {}
  each_bucket(s, q, extra, function(start, last)
    buckets[#buckets + 1] = new_bucket(start, last)
    return buckets[#buckets]
  end)
  return buckets
end

-- Is aggregated_samples for a forward query whose buckets do not depend on their neighbors. So one table serves for all of them.
local function streamed_samples(s, q, extra)
  local times, values, n, kind, shift = {}, {}, 0, q.kind, q.shift
  local function close(b)
    if not b or n == q.count then return end
    n = n + 1
    times[n], values[n] = shift == 0 and b.start or plus(b.start, shift), aggregate(b, kind)
  end
  close(each_bucket(s, q, extra, function(start, last, b)
    if not b then return new_bucket(start, last) end
    close(b)
    b.start, b.last, b.n, b.sum, b.scale, b.squares, b.min, b.max, b.v1 = start, last, 0, 0, 1, 0, HUGE, -HUGE, nil
    return b
  end))
  if n >= MANY_ROWS then return rows_reply(module.array('i64', times), module.array('f64', values)) end
  local samples = {}
  append_samples(samples, 0, times, values)
  return samples
end

local function weighted_average(s, q, extra, buckets, k)
  local b, before, after = buckets[k], buckets[k - 1], buckets[k + 1]
  local from, to = later(b.start, q.from), earlier(plus(b.last, 1), q.to)
  if before then reach_back(b, from, before.t2, before.v2) else reach_back(b, from, neighbor(s, q, extra, from)) end
  if after then return aggregate(b, TWA, to, after.t1, after.v1) end
  return aggregate(b, TWA, to, neighbor(s, q, extra, earlier(b.last, q.to), true))
end

local function empty_value(kind, previous) return (kind == SUM or counts(kind)) and 0 or kind == LAST and previous or NAN end

-- Appends the empty buckets between two others. At an end of the range one of them is nil, and a match beyond that end must
-- take its place: there are no buckets before the first match of a series, or after the last.
local function add_empty(s, q, extra, samples, before, after)
  local kind, duration, align = q.kind, q.duration, q.align
  if before and before.last >= q.to or after and after.start <= q.from then return end
  local from, to = before and before.last + 1 or q.from, after and after.start - 1 or q.to
  if from > to or #samples >= q.count then return end
  local t1, v1, t2, v2
  if before then t1, v1 = before.t2, before.v2 else t1, v1 = neighbor(s, q, extra, from) end
  if after then t2, v2 = after.t1, after.v1 else t2, v2 = neighbor(s, q, extra, to, true) end
  if not (before or t1) or not (after or t2) then return end
  local value = empty_value(kind, v1)
  local n = tonumber((to - (to - align) % duration) / duration - (from - (from - align) % duration) / duration) + 1
  n = math.min(n, q.count - #samples)
  module.charge(n * PAIR_BYTES)
  local time, shown = q.reverse and to or from, kind ~= TWA and value_reply(value)
  for _ = 1, n do
    local start, last = bucket_bounds(time, duration, align)
    time = q.reverse and start - 1 or plus(last, 1)
    if kind == TWA then
      value = (interpolate(later(start, q.from), t1, v1, t2, v2) + interpolate(earlier(plus(last, 1), q.to), t1, v1, t2, v2)) / 2
    end
    samples[#samples + 1] = {plus(start, q.shift), shown or value_reply(value)}
  end
end

-- Returns pairs of a time and a value for the aggregator q.kind.
local function aggregated_samples(s, q, extra)
  local buckets, samples, kind, shift = fill_buckets(s, q, extra), {}, q.kind, q.shift
  if q.empty then module.charge(0, #buckets * PAIR_BYTES) end
  for step = 0, #buckets do
    local k = q.reverse and #buckets - step or step + 1
    local gap = q.reverse and k or k - 1
    if q.empty then add_empty(s, q, extra, samples, buckets[gap], buckets[gap + 1]) end
    local b = buckets[k]
    local n = q.empty and #samples or step
    if not b or n >= q.count then break end
    local value = kind == TWA and weighted_average(s, q, extra, buckets, k) or aggregate(b, kind)
    samples[n + 1] = {shift == 0 and b.start or plus(b.start, shift), value_reply(value)}
  end
  return samples
end

local function with_kind(q, kind)
  local copy = {}
  for name, value in pairs(q) do copy[name] = value end
  copy.kind = kind
  return copy
end

-- Sets one column of the rows. A bucket is empty for an aggregator that takes none of its samples.
local function fill_column(s, q, extra, rows, column)
  local samples, k, filler = aggregated_samples(s, q, extra), 1, nil
  for _, row in ipairs(rows) do
    if samples[k] and samples[k][1] == row[1] then
      row[column], k, filler = samples[k][2], k + 1, nil
    else
      filler = filler or value_reply(empty_value(q.kind, q.kind == LAST and select(2, neighbor(s, q, extra, row[1] - q.shift))))
      row[column] = filler
    end
  end
end

-- Returns the reply to a query: rows of a time, and a value for each aggregator. It need not be a table.
local function run_query(s, q, extra)
  if not q.kind then return raw_samples(s, q, extra) end
  if #q.kinds == 1 and not (q.empty or q.reverse or q.kind == TWA) then return streamed_samples(s, q, extra) end
  if #q.kinds == 1 and not (q.empty and (s.has_nan == 1 or q.kind == COUNT_NAN)) then return aggregated_samples(s, q, extra) end
  local numbers, nans = q.empty, q.empty -- which samples give a bucket a row
  for _, kind in ipairs(q.kinds) do numbers, nans = numbers or takes(kind, 0), nans or takes(kind, NAN) end
  local rows = aggregated_samples(s, with_kind(q, numbers and nans and COUNT_ALL or nans and COUNT_NAN or COUNT), extra)
  module.charge(#rows * #q.kinds * PAIR_BYTES / 2, q.empty and 0 or #rows * PAIR_BYTES)
  for i, kind in ipairs(q.kinds) do fill_column(s, with_kind(q, kind), extra, rows, i + 1) end
  return rows
end

-- Combines the replies of several series by time.
local function reduce(q, lists)
  local buckets, times, samples = {}, {}, {}
  for _, list in ipairs(lists) do
    for _, sample in ipairs(list) do
      local time, value = sample[1], sample[2].double or tonumber(sample[2])
      if not buckets[time] then buckets[time], times[#times + 1] = new_bucket(), time end
      if takes(q.reducer, value) then include(buckets[time], q.reducer, time, value) end
    end
  end
  times = module.array('i64', times):sort()
  for k = 1, math.min(#times, q.count) do
    local time = times[q.reverse and #times + 1 - k or k]
    local b = buckets[time]
    samples[k] = {time, value_reply((b.n > 0 or counts(q.reducer)) and aggregate(b, q.reducer) or NAN)}
  end
  return samples
end

redis.export{
  MIN = MIN, MAX = MAX, SUM = SUM, AVG = AVG, COUNT = COUNT, FIRST = FIRST, LAST = LAST, RANGE = RANGE, STD_P = STD_P, TWA = TWA,
  COUNT_NAN = COUNT_NAN, COUNT_ALL = COUNT_ALL, counts = counts, takes = takes,
  AGGREGATORS = AGGREGATORS, SMALL = SMALL, PAIR_BYTES = PAIR_BYTES, place_of = place_of,
  bucket_bounds = bucket_bounds, new_bucket = new_bucket, include = include, include_run = include_run, reach_back = reach_back,
  aggregate = aggregate, each_match = each_match, neighbor = neighbor, value_reply = value_reply, run_query = run_query, reduce = reduce,
}
