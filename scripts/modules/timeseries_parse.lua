#!lua name=timeseries_parse
-- The arguments that both reading and writing commands take.

local module = redis.register_module{name = 'timeseries', version = 11214, category = 'timeseries'}
local check, int64, byte = module.check, redis.int64, redis.lua.string.byte
local store = redis.require('timeseries')
local ZERO, FOREVER = store.ZERO, store.FOREVER
local aggregation = redis.require('timeseries_aggregate')
local AGGREGATORS, place_of = aggregation.AGGREGATORS, aggregation.place_of
local Series = redis.require('timeseries_rdb').Series

local function open(key) return check(Series.open(key), 'ERR TSDB: the key does not exist') end

-- Takes only what Redis takes, because a replica gets these words as they are.
local function parse(text)
  local n = text and int64.parse(text)
  local first = n and byte(text, 1)
  return n and (first >= 49 and first <= 57 or tostring(n) == text) and n or nil -- only a sign or a zero can be too much
end

local function parse_time(text)
  local time = parse(text)
  return time and time >= 0 and time or nil
end

local function parse_aggregation(name, duration)
  duration = check(parse(duration), "ERR TSDB: Couldn't parse AGGREGATION")
  local kind = check(place_of(name, AGGREGATORS), 'ERR TSDB: Unknown aggregation type')
  check(duration > 0, 'ERR TSDB: bucketDuration must be greater than zero')
  return kind, duration
end

local function parse_range(from, to)
  return from == '-' and ZERO or check(parse_time(from), 'ERR TSDB: wrong fromTimestamp'),
    to == '+' and FOREVER or check(parse_time(to), 'ERR TSDB: wrong toTimestamp')
end

redis.export{
  open = open, parse = parse, parse_time = parse_time, parse_aggregation = parse_aggregation, parse_range = parse_range,
}
