#!lua name=timeseries_read
-- The commands that read.

local module = redis.register_module{name = 'timeseries', version = 11214, category = 'timeseries'}
local check = module.check
local store = redis.require('timeseries')
local ZERO, get_run, newest, count_unexpired = store.ZERO, store.get_run, store.newest, store.count_unexpired
local aggregation = redis.require('timeseries_aggregate')
local FIRST, LAST, TWA, AGGREGATORS = aggregation.FIRST, aggregation.LAST, aggregation.TWA, aggregation.AGGREGATORS
local PAIR_BYTES, place_of, neighbor = aggregation.PAIR_BYTES, aggregation.place_of, aggregation.neighbor
local value_reply, run_query, reduce = aggregation.value_reply, aggregation.run_query, aggregation.reduce
local linking = redis.require('timeseries_links')
local SOURCE, DESTINATION, unpack_list, get_rule = linking.SOURCE, linking.DESTINATION, linking.unpack_list, linking.get_rule
local Series = redis.require('timeseries_rdb').Series
local compaction = redis.require('timeseries_rules')
local POLICIES, partner, open_sample = compaction.POLICIES, compaction.partner, compaction.open_sample
local parsing = redis.require('timeseries_parse')
local open, parse_time, parse_aggregation, parse_range = parsing.open, parsing.parse_time, parsing.parse_aggregation, parsing.parse_range

local MAX_AGGREGATORS = 16

local function parse_filter(q, word)
  local name, negated, rest = word:match('^(.-)(!?)=(.*)$')
  check(name and name ~= '', 'ERR TSDB: failed parsing labels')
  local terms, wanted = {}, negated == ''
  if rest == '' then
    terms[1], wanted = {prefix = module.key(name)}, not wanted
  elseif rest:sub(1, 1) == '(' then
    local list = check(rest:match('^%((.*)%)$'), 'ERR TSDB: failed parsing labels')
    for value in (list == '' and '' or list .. ','):gmatch('([^,]*),') do
      terms[#terms + 1] = module.key(name, check(value ~= '' and value, 'ERR TSDB: failed parsing labels'))
    end
  else
    terms[1] = module.key(name, rest)
  end
  q.selective = q.selective or wanted and rest ~= ''
  if wanted then table.insert(q.search.all, terms) end
  for _, term in ipairs(wanted and {} or terms) do table.insert(q.search.none, term) end
end

local function parse_filters(q, filters)
  q.search = {all = {}, none = {}}
  for _, word in ipairs(filters) do parse_filter(q, word) end
  check(q.selective, 'ERR TSDB: please provide at least one matcher')
  return q
end

local function parse_alignment(q, word, from, to)
  local place = place_of(word, {'-', 'start', '+', 'end'})
  q.align = place and (place <= 2 and q.from or q.to) or check(parse_time(word), 'ERR TSDB: unknown ALIGN parameter')
  check(q.kind, 'ERR TSDB: ALIGN parameter can only be used with AGGREGATION')
  check(not place or place > 2 or from ~= '-', 'ERR TSDB: start alignment can only be used with explicit start timestamp')
  check(not place or place <= 2 or to ~= '+', 'ERR TSDB: end alignment can only be used with explicit end timestamp')
end

local function parse_aggregators(q, names, duration)
  if names ~= '' and not names:find(',', 1, true) then
    q.kind, q.duration = parse_aggregation(names, duration)
    q.kinds = {q.kind}
    return
  end
  q.kinds = {}
  for name in (names .. ','):gmatch('([^,]*),') do
    check(name ~= '' or names == '', 'ERR TSDB: Empty aggregation type in list')
    check(#q.kinds < MAX_AGGREGATORS, 'ERR TSDB: Too many aggregation types')
    q.kinds[#q.kinds + 1], q.duration = parse_aggregation(name, duration)
  end
  q.kind = q.kinds[1]
end

-- Adds the arguments that choose series and their labels to a query.
local function select_series(q, labels, selected, filters, label, reducer)
  q.all_labels, q.selected, q.group = labels == 'WITHLABELS', selected, label
  if label then
    check(not q.kind or #q.kinds == 1, 'ERR TSDB: GROUPBY is not allowed when multiple aggregators are specified')
    q.reducer = place_of(reducer, AGGREGATORS)
    check(q.reducer and q.reducer ~= FIRST and q.reducer ~= LAST and q.reducer ~= TWA, 'ERR TSDB: Invalid reducer type')
  end
  return parse_filters(q, filters)
end

-- Returns the query for the arguments of TS.RANGE after the key, or for those of TS.MRANGE.
local function parse_query(reverse, from, to, latest, only, min, max, count, align, aggregator, duration, stamp, empty, ...)
  local q = {reverse = reverse, latest = latest, min = min, max = max, count = count and tonumber(count) or math.huge, empty = empty,
    align = ZERO, shift = 0}
  q.from, q.to = parse_range(from, to)
  check(q.count >= 1, 'ERR TSDB: Invalid COUNT value')
  if aggregator then parse_aggregators(q, aggregator, duration) end
  check(q.kind or not (stamp or empty), 'ERR TSDB: BUCKETTIMESTAMP and EMPTY can only be used with AGGREGATION')
  if stamp then
    local place = check(place_of(stamp, {'-', '~', '+', 'start', 'mid', 'end'}), 'ERR TSDB: unknown BUCKETTIMESTAMP parameter') % 3
    q.shift = place == 1 and 0 or place == 2 and q.duration / 2 or q.duration
  end
  if align then parse_alignment(q, align, from, to) end
  if only then
    local times, seen = {}, {}
    for _, time in ipairs(only) do
      if not seen[time] then seen[time], times[#times + 1] = true, time end
    end
    q.only = module.array('i64', times):sort()
  end
  return select('#', ...) > 0 and select_series(q, ...) or q
end

local function range(key, s, q)
  local extra = q.latest and open_sample(key, s)
  local last = extra and newest(s)
  return run_query(s, q, extra and (not last or extra[1] > last) and extra)
end

local function latest_sample(key, s, latest)
  local sample = latest and open_sample(key, s)
  if sample then return {sample[1], value_reply(sample[2])} end
  local time, value = newest(s)
  return {time, time and value_reply(value)}
end

-- Names and values are a map in RESP3, and pairs in RESP2.
local function pairs_reply(list)
  if module.protocol() == 3 then return {ordered = list} end
  local reply = {}
  for i = 1, #list, 2 do reply[#reply + 1] = {list[i], list[i + 1]} end
  return reply
end

local function label_value(labels, name)
  for i = 1, #labels, 2 do
    if labels[i] == name then return labels[i + 1] end
  end
end

local function labels_reply(q, labels)
  local shown, size = q.all_labels and labels or {}, 0
  if not q.selected then return pairs_reply(shown) end
  for _, name in ipairs(q.selected) do
    local i = 1
    while labels[i] and labels[i]:lower() ~= name:lower() do i = i + 2 end
    shown[#shown + 1], shown[#shown + 2] = labels[i] or name, labels[i + 1] or module.null
    size = size + PAIR_BYTES + #name + #(labels[i + 1] or '')
  end
  module.charge(size, (2 + #labels / 2) * PAIR_BYTES + #table.concat(labels))
  return pairs_reply(shown)
end

-- Returns the key, the labels and what read returns, for each series that matches.
local function gather(q, read)
  local found = {}
  for _, key in ipairs(Series.search(q.search)) do
    local s = Series.find(key)
    local labels = s and (q.all_labels or q.selected or q.group) and unpack_list(s.labels) or {}
    if s and (not q.group or label_value(labels, q.group)) then found[#found + 1] = {key, labels, read(key, s, q)} end
  end
  return found
end

-- Returns a series for each value of the query's label, with the keys of its members.
local function group(q, found)
  local groups, names, result = {}, {}, {}
  for _, series in ipairs(found) do
    local value = label_value(series[2], q.group)
    if not groups[value] then groups[value], names[#names + 1] = {keys = {}, lists = {}}, value end
    table.insert(groups[value].keys, series[1])
    table.insert(groups[value].lists, series[3])
  end
  table.sort(names)
  for i, value in ipairs(names) do
    local labels, keys = {q.group, value}, groups[value].keys
    if module.protocol() == 2 or q.selected then
      labels = {q.group, value, '__reducer__', AGGREGATORS[q.reducer], '__source__', table.concat(keys, ',')}
    end
    result[i] = {q.group .. '=' .. value, labels, reduce(q, groups[value].lists), keys}
  end
  return result
end

-- Joins the sorted lists of the shards.
local function join(parts, less)
  if #parts == 1 then return parts[1] end
  local all = {}
  for _, part in ipairs(parts) do
    for _, item in ipairs(part) do all[#all + 1] = item end
  end
  table.sort(all, less)
  return all
end

local function many_reply(q, parts)
  local found, reply, resp3 = join(parts, function(a, b) return a[1] < b[1] end), {}, module.protocol() == 3
  local aggregators = {}
  for i, kind in ipairs(q.kinds or {}) do aggregators[i] = AGGREGATORS[kind] end
  for i, series in ipairs(q.group and group(q, found) or found) do
    local key, labels, samples = series[1], labels_reply(q, series[2]), series[3]
    if not resp3 then
      reply[i] = {key, labels, samples}
    elseif q.group then
      reply[2 * i - 1], reply[2 * i] = key,
        {labels, {ordered = {'reducers', {AGGREGATORS[q.reducer]}}}, {ordered = {'sources', series[4]}}, samples}
    elseif q.from then
      reply[2 * i - 1], reply[2 * i] = key, {labels, {ordered = {'aggregators', aggregators}}, samples}
    else
      reply[2 * i - 1], reply[2 * i] = key, {labels, samples}
    end
  end
  return resp3 and {ordered = reply} or reply
end

module.command{
  syntax = 'TS.GET key [LATEST]',
  summary = 'Returns the latest sample of a time series.',
  flags = {'no-writes'},
  errors = {syntax = 'ERR TSDB: wrong 3rd argument'},
  callback = function(key, open_bucket) return latest_sample(key, open(key), open_bucket) end,
}

local RANGE_ERRORS = {time = 'ERR TSDB: FILTER_BY_TS one or more arguments are missing', count = "ERR TSDB: Couldn't parse COUNT",
  min = "ERR TSDB: Couldn't parse MIN", max = "ERR TSDB: Couldn't parse MAX"}

module.command{
  syntax = 'TS.RANGE key from to [LATEST] [FILTER_BY_TS time:int64...] [FILTER_BY_VALUE min:number max:number] ' ..
    '[COUNT count:int64] [ALIGN align] [AGGREGATION aggregator bucket] [BUCKETTIMESTAMP position] [EMPTY]',
  summary = 'Returns the samples of a time series in a range, or an aggregate for each bucket of time.',
  flags = {'no-writes'},
  errors = RANGE_ERRORS,
  callback = function(key, ...) return range(key, open(key), parse_query(false, ...)) end,
}

module.command{
  syntax = 'TS.REVRANGE key from to [LATEST] [FILTER_BY_TS time:int64...] [FILTER_BY_VALUE min:number max:number] ' ..
    '[COUNT count:int64] [ALIGN align] [AGGREGATION aggregator bucket] [BUCKETTIMESTAMP position] [EMPTY]',
  summary = 'Returns the samples or aggregates of a time series in a range, the latest first.',
  flags = {'no-writes'},
  errors = RANGE_ERRORS,
  callback = function(key, ...) return range(key, open(key), parse_query(true, ...)) end,
}

module.command{
  syntax = 'TS.MRANGE from to [LATEST] [FILTER_BY_TS time:int64...] [FILTER_BY_VALUE min:number max:number] ' ..
    '[COUNT count:int64] [ALIGN align] [AGGREGATION aggregator bucket] [BUCKETTIMESTAMP position] [EMPTY] ' ..
    '[WITHLABELS | SELECTED_LABELS label...] FILTER filter... [GROUPBY by REDUCE reducer]',
  summary = 'Returns a range of each time series whose labels match, or of each group of them.',
  flags = {'no-writes', 'allow-cross-slot-keys'},
  errors = RANGE_ERRORS,
  callback = function(...) return gather(parse_query(false, ...), range) end,
  merge = function(parts, ...) return many_reply(parse_query(false, ...), parts) end,
}

module.command{
  syntax = 'TS.MREVRANGE from to [LATEST] [FILTER_BY_TS time:int64...] [FILTER_BY_VALUE min:number max:number] ' ..
    '[COUNT count:int64] [ALIGN align] [AGGREGATION aggregator bucket] [BUCKETTIMESTAMP position] [EMPTY] ' ..
    '[WITHLABELS | SELECTED_LABELS label...] FILTER filter... [GROUPBY by REDUCE reducer]',
  summary = 'Returns a range of each time series whose labels match, the latest samples first.',
  flags = {'no-writes', 'allow-cross-slot-keys'},
  errors = RANGE_ERRORS,
  callback = function(...) return gather(parse_query(true, ...), range) end,
  merge = function(parts, ...) return many_reply(parse_query(true, ...), parts) end,
}

module.command{
  syntax = 'TS.MGET [LATEST] [WITHLABELS | SELECTED_LABELS label...] FILTER filter...',
  summary = 'Returns the latest sample of each time series whose labels match.',
  flags = {'no-writes', 'allow-cross-slot-keys'},
  callback = function(open_bucket, ...)
    return gather(select_series({}, ...), function(key, s) return latest_sample(key, s, open_bucket) end)
  end,
  merge = function(parts, _, ...) return many_reply(select_series({}, ...), parts) end,
}

module.command{
  syntax = 'TS.QUERYINDEX filter...',
  summary = 'Returns the keys of the time series whose labels match all filters, such as room=a or room!=(a,b).',
  flags = {'no-writes', 'allow-cross-slot-keys'},
  callback = function(filters) return Series.search(parse_filters({}, filters).search) end,
  merge = function(parts) return {ordered_set = join(parts)} end,
}

-- Returns the present name at the other side of a link. For a caller who may not read that key, the stored name must do.
local function partner_name(key, side, link)
  local allowed, name = pcall(partner, key, side, link)
  if allowed then return name end
  return link[SOURCE + DESTINATION - side]
end

local function rules_reply(key, s)
  local reply, resp3 = {}, module.protocol() == 3
  for i, link in ipairs(unpack_list(s.links)) do
    local name, rule = partner_name(key, SOURCE, link), get_rule(s, i)
    local details = {rule.duration, {ok = AGGREGATORS[rule.kind]:upper()}, rule.align}
    if name then table.insert(resp3 and reply or details, resp3 and #reply + 1 or 1, name) end
    if name then reply[#reply + 1] = details end
  end
  return resp3 and {ordered = reply} or reply
end

local function named(list)
  for i = 1, #list, 2 do list[i] = {ok = list[i]} end
  return {ordered = list}
end

local function chunks_reply(s)
  local reply = {}
  for rank = 1, s:map(1):count() + 1 do
    local times, _, chunk = get_run(s, rank), s:map(1):at(rank)
    local n, size = #times, chunk and #chunk or s:buffer(1):size()
    reply[rank] = named{'startTimestamp', n > 0 and times[1] or -1, 'endTimestamp', n > 0 and times[n] or -1, 'samples', n,
      'size', size, 'bytesPerSample', {double = size / math.max(n, 1)}}
  end
  return reply
end

module.command{
  syntax = 'TS.INFO key [DEBUG]',
  summary = 'Returns the size, options, labels and rules of a time series.',
  flags = {'no-writes'},
  callback = function(key, debug)
    local s = open(key)
    local policy = s.policy > 0 and POLICIES[s.policy] or redis.REDIS_VERSION_NUM >= 0x080000 and compaction.default_policy()
    local info = {'totalSamples', count_unexpired(s),
      'memoryUsage', 256 + s.bytes + s:buffer(1):size() + s:buffer(2):size() + #s.labels + #s.links,
      'firstTimestamp', neighbor(s, {}, nil, -1, true) or 0, 'lastTimestamp', newest(s) or 0, 'retentionTime', s.retention,
      'chunkCount', s:map(1):count() + 1, 'chunkSize', s.chunk_size,
      'chunkType', {ok = s.compressed == 1 and 'compressed' or 'uncompressed'},
      'duplicatePolicy', policy and {ok = policy} or module.null, 'labels', pairs_reply(unpack_list(s.labels)),
      'sourceKey', partner_name(key, DESTINATION, unpack_list(s.origin)) or module.null, 'rules', rules_reply(key, s),
      'ignoreMaxTimeDiff', s.ignore_time, 'ignoreMaxValDiff', {double = s.ignore_value}}
    for _, item in ipairs(debug and {'keySelfName', key, 'Chunks', chunks_reply(s)} or {}) do info[#info + 1] = item end
    return named(info)
  end,
}
