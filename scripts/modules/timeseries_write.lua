#!lua name=timeseries_write
-- The commands that write. As in RedisTimeSeries, whose replication stream they must accept, an option is found by its
-- name anywhere, and LABELS takes all that follows. Clients do send options after the labels, in upper case.
--
-- A Redis replica loses a rule when one of its keys is renamed. So a call that updates a link names no command for replicas,
-- and they get both series whole.

local module = redis.register_module{name = 'timeseries', version = 11214, category = 'timeseries'}
local check, int64 = module.check, redis.int64
local store = redis.require('timeseries')
local ZERO, earlier, later, newest, horizon, remove = store.ZERO, store.earlier, store.later, store.newest, store.horizon, store.remove
local keep_expired = store.keep_expired
local aggregation = redis.require('timeseries_aggregate')
local AGGREGATORS, place_of, bucket_bounds = aggregation.AGGREGATORS, aggregation.place_of, aggregation.bucket_bounds
local linking = redis.require('timeseries_links')
local SOURCE, DESTINATION, RESTORED, MAX_LABELS = linking.SOURCE, linking.DESTINATION, linking.RESTORED, linking.MAX_LABELS
local unpack_list, pack_list, index, get_rule = linking.unpack_list, linking.pack_list, linking.index, linking.get_rule
local drop_rule = linking.drop_rule
local format = redis.require('timeseries_rdb')
local set_ignore, Series = format.set_ignore, format.Series
local compaction = redis.require('timeseries_rules')
local KEEP_LAST, POLICIES, holds, out_of_reach = compaction.KEEP_LAST, compaction.POLICIES, compaction.holds, compaction.out_of_reach
local crosses_slots, partner, connect = compaction.crosses_slots, compaction.partner, compaction.connect
local destination_of, relinked_since, retract_rule = compaction.destination_of, compaction.relinked_since, compaction.retract_rule
local add_sample = compaction.add_sample
local parsing = redis.require('timeseries_parse')
local open, parse, parse_time, parse_aggregation = parsing.open, parsing.parse, parsing.parse_time, parsing.parse_aggregation
local parse_range = parsing.parse_range

local default_retention = module.parameter{name = 'retention-policy', type = 'string', default = '0'}
local default_chunk_size = module.parameter{name = 'chunk-size-bytes', type = 'integer', default = 4096}
local default_encoding = module.parameter{name = 'encoding', type = 'string', default = 'compressed'}
local default_ignore_time = module.parameter{name = 'ignore-max-time-diff', type = 'string', default = '0'}
local default_ignore_value = module.parameter{name = 'ignore-max-val-diff', type = 'number', default = 0}
local default_rules = module.parameter{name = 'compaction-policy', type = 'string', default = ''}

local NOT_A_SERIES = 'ERR TSDB: the key is not a TSDB key'
local BAD_VALUE, BAD_TIME = 'ERR TSDB: invalid value', 'ERR TSDB: invalid timestamp'
local NEGATIVE_TIME = 'ERR TSDB: invalid timestamp, must be a nonnegative integer'
local parse_sample_time, notify, replicate, find = int64.parse, module.notify, module.replicate, redis.lua.string.find

local function parse_number(text)
  local x = text and not find(text, '[%sxX]') and tonumber(text)
  return x == x and x or nil
end

local function parse_policy(words, at)
  return at and check(place_of(check(words[at + 1], "ERR TSDB: Couldn't parse DUPLICATE_POLICY"), POLICIES),
    'ERR TSDB: Unknown DUPLICATE_POLICY')
end

-- Returns how many values an option takes, or nil for another word. `own` is a command's option beyond those of TS.CREATE.
local function count_values(name, own)
  if name == own or name == 'RETENTION' or name == 'CHUNK_SIZE' or name == 'ENCODING' or name == 'DUPLICATE_POLICY' then return 1 end
  if name == 'LABELS' or name == 'COMPRESSED' or name == 'UNCOMPRESSED' then return 0 end
  return name == 'IGNORE' and 2 or nil
end

-- Refuses words that RedisTimeSeries would skip or misread. If a primary has accepted them, they must have its result.
local function refuse(message) check(module.from_primary(), 'ERR TSDB: ' .. message) end

-- Returns where each option first occurs, by its upper case, and the words as the field `words`.
local function positions(words, own)
  local at, last_value, after_labels = {words = words}, 0, false
  for i = 1, #words do
    local name = words[i]:upper()
    local values = count_values(name, own)
    if not at.LABELS then
      if i > last_value then
        if not values then refuse("unknown option '" .. words[i]:sub(1, 64) .. "'") end
        last_value = i + (values or 0)
      end
    elseif values and words[i] == name then
      after_labels = true
    elseif values and values > 0 and not at[name] then
      refuse("'" .. words[i] .. "' in LABELS would also be the option " .. name .. ': rename the label, or put the option first')
    end
    if values and not at[name] then at[name] = i end
  end
  if at.LABELS and not after_labels and (#words - at.LABELS) % 2 == 1 then refuse('the last label has no value') end
  return at
end

-- Applies the options of TS.CREATE that are given. Only a new series takes an encoding.
local function configure(s, at, new)
  local words = at.words
  if at.LABELS then
    local labels = {}
    for i = at.LABELS + 1, #words - 1, 2 do
      check(words[i] ~= '' and words[i + 1]:find('^[^(),]+$'), "ERR TSDB: Couldn't parse LABELS")
      labels[#labels + 1], labels[#labels + 2] = words[i], words[i + 1]
    end
    check(#labels <= 2 * MAX_LABELS, 'ERR TSDB: a series has at most 2048 labels')
    s.labels = pack_list(labels)
    index(s)
  end
  if at.RETENTION then s.retention = check(parse_time(words[at.RETENTION + 1]), "ERR TSDB: Couldn't parse RETENTION") end
  if at.CHUNK_SIZE then
    local size = check(parse(words[at.CHUNK_SIZE + 1]), "ERR TSDB: Couldn't parse CHUNK_SIZE")
    check(size >= 48 and size <= 2 ^ 20 and size % 8 == 0,
      'ERR TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]')
    s.chunk_size = size
  end
  local encoding = at.ENCODING and (words[at.ENCODING + 1] or '') or at.COMPRESSED and 'compressed' or at.UNCOMPRESSED and 'uncompressed'
  if encoding then
    local compressed = check(place_of(encoding, {'uncompressed', 'compressed'}), 'ERR TSDB: unknown ENCODING parameter') - 1
    if new then s.compressed = compressed end
    if at.ENCODING and compressed ~= s.compressed then refuse('the ENCODING of a series cannot change') end
  end
  if at.DUPLICATE_POLICY then s.policy = parse_policy(words, at.DUPLICATE_POLICY) end
  if at.IGNORE then
    local time, value = parse(words[at.IGNORE + 1]), parse_number(words[at.IGNORE + 2])
    check(time and value, "ERR TSDB: Couldn't parse IGNORE")
    check(time >= 0 and value >= 0, 'ERR TSDB: IGNORE arguments cannot be negative')
    set_ignore(s, time, value)
  end
end

local function create(key, at)
  local s = Series.create(key)
  s.retention, s.chunk_size, s.compressed = parse(default_retention()), default_chunk_size(), default_encoding() == 'compressed' and 1 or 0
  set_ignore(s, parse(default_ignore_time()), default_ignore_value())
  if at then configure(s, at, true) end
  return s
end

local function parse_span(text)
  local n, unit = text:match('^(%d+)(%a?)$')
  return int64.new(n) * (({s = 1000, M = 60000, h = 3600000, d = 86400000})[unit] or 1)
end

-- Creates a series for its first sample, with a destination for each rule of ts-compaction-policy whose name is free.
local function create_for_sample(key, at)
  local s = create(key, at)
  for name, duration, retention, align in default_rules():gmatch('([^:;]+):(%w+):(%w+):?(%w*)') do
    local rule = {kind = place_of(name, AGGREGATORS), duration = parse_span(duration), align = align ~= '' and parse_span(align) or ZERO}
    local target = key .. '_' .. name:upper() .. '_' .. rule.duration .. (rule.align > 0 and '_' .. rule.align or '')
    if out_of_reach(key, target) then
      check(false, "ERR TSDB: ts-compaction-policy would create '" .. target .. "' in another slot than '" .. key ..
        "'. Give the key a hash tag, or create it with TS.CREATE, which adds no rules")
    end
    local taken, other = Series.find(target)
    if not taken and not other then
      local destination, labels = create(target), unpack_list(s.labels)
      for _, text in ipairs{'aggregation', name:upper(), 'time_bucket', tostring(rule.duration)} do labels[#labels + 1] = text end
      check(#labels <= 2 * MAX_LABELS, 'ERR TSDB: a series has at most 2048 labels')
      destination.labels, destination.retention = pack_list(labels), parse_span(retention)
      set_ignore(destination, 0, 0)
      connect(key, s, target, destination, rule)
    end
  end
  return s
end

local function now() return int64.new(module.now()) end

module.command{
  syntax = 'TS.CREATE key [option...]',
  summary = 'Creates a time series. Options: RETENTION ms, ENCODING, CHUNK_SIZE bytes, DUPLICATE_POLICY, IGNORE ms value, LABELS.',
  flags = {'verbatim'},
  callback = function(key, words)
    local s, other = Series.find(key)
    check(not s and not other, 'ERR TSDB: key already exists')
    create(key, words and positions(words))
    notify('ts.create', key)
    return module.OK
  end,
}

module.command{
  syntax = 'TS.ALTER key [option...]',
  summary = 'Changes the options of a time series. Options: RETENTION ms, CHUNK_SIZE bytes, DUPLICATE_POLICY, IGNORE ms value, LABELS.',
  flags = {'verbatim'},
  callback = function(key, words)
    local s = open(key)
    local oldest = horizon(s)
    configure(s, positions(words or {}))
    keep_expired(s, oldest)
    notify('ts.alter', key)
    return module.OK
  end,
}

module.command{
  syntax = 'TS.ADD key timestamp value:double [option...]',
  summary = 'Adds a sample to a time series; the timestamp * is now. Options: ON_DUPLICATE, and for a new series those of TS.CREATE.',
  errors = {value = BAD_VALUE},
  callback = function(key, text, value, words)
    local time = text == '*' and now() or parse_sample_time(text)
    if value - value ~= 0 and value == value then check(false, BAD_VALUE) end
    if not time or time < 0 then check(false, time and NEGATIVE_TIME or BAD_TIME) end
    local s, other = Series.find(key)
    if other then check(false, NOT_A_SERIES) end
    local at = words and positions(words, 'ON_DUPLICATE')
    local policy = s and at and parse_policy(words, at.ON_DUPLICATE)
    local reply, refusal, relinked = add_sample(key, s or create_for_sample(key, at), time, value, policy)
    if not reply then check(false, refusal) end
    if not relinked then
      if words then replicate('TS.ADD', key, time, value, unpack(words)) else replicate('TS.ADD', key, time, value) end
    end
    notify('ts.add', key)
    return reply
  end,
}

module.command{
  syntax = 'TS.MADD (key timestamp value)...',
  summary = 'Adds samples to existing time series, and replies with a timestamp or an error for each.',
  callback = function(keys, texts, values)
    local replies, clock, whole = {}, nil, false
    for i = 1, #keys do
      local key, text = keys[i], texts[i]
      if text == '*' then clock = clock or now() end
      local s, time, value = Series.find(key), text == '*' and clock or parse(text), parse_number(values[i])
      if not value and values[i]:lower():find('^[+-]?nan$') then value = store.NAN end
      local refusal = (not value or value - value ~= 0 and value == value) and BAD_VALUE or not time and BAD_TIME
        or time < 0 and NEGATIVE_TIME or not s and NOT_A_SERIES
      local relinked
      if not refusal then replies[i], refusal, relinked = add_sample(key, s, time, value) end
      if refusal then
        replies[i] = {err = refusal}
      else
        whole, texts[i], values[i] = whole or relinked, time, value
        notify('ts.add', key)
      end
    end
    for i = 1, whole and 0 or #keys do
      if type(replies[i]) ~= 'table' then replicate('TS.MADD', keys[i], texts[i], values[i]) end
    end
    return replies
  end,
}

local function increase(event, key, amount, words)
  local options = words and positions(words, 'TIMESTAMP')
  local s = Series.open(key) or create_for_sample(key, options)
  local at = options and options.TIMESTAMP
  local time = (not at or words[at + 1] == '*') and now() or check(parse_time(words[at + 1]), BAD_TIME)
  local last, value = newest(s)
  check(not last or time >= last, 'TSDB: timestamp must be equal to or higher than the maximum existing timestamp')
  check(value == value, 'ERR TSDB: cannot increment/decrement NaN value')
  value = (value or 0) + amount
  check(value == value, 'ERR TSDB: invalid increase/decrease value')
  local reply, _, relinked = add_sample(key, s, time, value, KEEP_LAST)
  if not relinked then replicate('TS.INCRBY', key, amount, 'TIMESTAMP', time, unpack(words or {})) end
  notify(event, key)
  return reply
end

module.command{
  syntax = 'TS.INCRBY key addend:number [option...]',
  summary = 'Adds a sample that is greater than the latest by an amount. Options: TIMESTAMP, and for a new series those of TS.CREATE.',
  errors = {addend = 'ERR TSDB: invalid increase/decrease value'},
  callback = function(key, amount, words) return increase('ts.incrby', key, amount, words) end,
}

module.command{
  syntax = 'TS.DECRBY key subtrahend:number [option...]',
  summary = 'Adds a sample that is less than the latest by an amount. Options: TIMESTAMP, and for a new series those of TS.CREATE.',
  errors = {subtrahend = 'ERR TSDB: invalid increase/decrease value'},
  callback = function(key, amount, words) return increase('ts.decrby', key, -amount, words) end,
}

module.command{
  syntax = 'TS.DEL key from to',
  summary = 'Removes the samples of a time series between two timestamps, and updates its compactions.',
  flags = {'allow-oom'},
  callback = function(key, from_text, to_text)
    local from, to = parse_range(from_text, to_text)
    local s = open(key)
    local links, oldest, last = s.links, horizon(s), newest(s)
    local list = unpack_list(links)
    for i = s.rules, 1, -1 do
      local rule = get_rule(s, i)
      check(bucket_bounds(from, rule.duration, rule.align) >= oldest or not destination_of(key, s, list, i), 'ERR TSDB: When a series ' ..
        'has compactions, deleting samples or compaction buckets beyond the series retention period is not possible')
    end
    remove(s, from, earlier(to, oldest - 1))
    local removed = remove(s, later(from, oldest), to)
    if (newest(s) or oldest) < oldest then keep_expired(s, oldest) end -- else a bucket that opens again still needs them
    if last and from <= earlier(to, last) then
      for i = s.rules, 1, -1 do retract_rule(key, s, list, i, from, earlier(to, last)) end
    end
    keep_expired(s, oldest)
    if not relinked_since(s, links) then replicate('TS.DEL', key, from_text, to_text) end
    notify('ts.del', key)
    return removed
  end,
}

-- Opens a series, and forgets its rules that have ended. It also returns whether a link has changed.
local function open_linked(key)
  local s = open(key)
  local links = s.links
  local list = unpack_list(links)
  for i = s.rules, 1, -1 do destination_of(key, s, list, i) end
  if s.origin ~= '' and not partner(key, DESTINATION, unpack_list(s.origin)) then
    s.origin = ''
    index(s)
  end
  return s, relinked_since(s, links)
end

module.command{
  syntax = 'TS.CREATERULE source:key destination:key AGGREGATION aggregator bucket [align]',
  summary = 'Creates a compaction rule, which writes an aggregate of each bucket of one time series to another.',
  callback = function(source_key, key, name, duration, align)
    local rule = {}
    rule.kind, rule.duration = parse_aggregation(name, duration)
    rule.align = check(parse_time(align or '0'), "ERR TSDB: Couldn't parse alignTimestamp")
    check(source_key ~= key, 'ERR TSDB: the source key and destination key should be different')
    local source, relinked = open_linked(source_key)
    check(source.origin == '', 'ERR TSDB: the source key already has a source rule')
    local destination = open_linked(key)
    check(destination.rules == 0, 'ERR TSDB: the destination key already has a dst rule')
    check(destination.origin == '', 'ERR TSDB: the destination key already has a src rule')
    connect(source_key, source, key, destination, rule)
    if not relinked then replicate('TS.CREATERULE', source_key, key, 'AGGREGATION', name, duration, unpack{align}) end
    notify('ts.createrule:src', source_key)
    notify('ts.createrule:dest', key)
    return module.OK
  end,
}

local NO_RULE = 'ERR TSDB: compaction rule does not exist'

-- Deletes a series' side of the rules whose other side is in another slot.
local function delete_crossing_rules(key)
  local s = open(key)
  local links, as_destination = unpack_list(s.links), crosses_slots(key, unpack_list(s.origin))
  for i = #links, 1, -1 do
    if crosses_slots(key, links[i]) then drop_rule(s, i) end
  end
  check(as_destination or s.rules < #links, NO_RULE)
  if as_destination then s.origin = '' end
  index(s)
  notify(as_destination and 'ts.deleterule:dest' or 'ts.deleterule:src', key)
  return module.OK
end

module.command{
  syntax = 'TS.DELETERULE source:key destination:key',
  summary = 'Deletes a compaction rule. The destination keeps its samples.',
  flags = {'allow-oom'},
  callback = function(source_key, key)
    if source_key == key then return delete_crossing_rules(key) end
    local source, relinked = open_linked(source_key)
    local _, i = holds(source, SOURCE, {source_key, key, RESTORED}, true) -- with any id
    drop_rule(source, check(i, NO_RULE))
    local destination = open(key)
    destination.origin = ''
    index(destination)
    if not relinked then replicate('TS.DELETERULE', source_key, key) end
    notify('ts.deleterule:src', source_key)
    notify('ts.deleterule:dest', key)
    return module.OK
  end,
}
