#!lua name=timeseries_links
-- How a series stores its labels and compaction rules.
--
-- A rule is a record in buffer 2 of its source, with the bucket that is still open. Both of its series hold a link: their two
-- names when it was last written, and a random id of the rule. The names are also an index term, which finds a series that has
-- been renamed since. The id tells it from others that have had its name. A copy holds no links. A rule has ended when one of
-- its sides has no holder in the database.
--
-- evald 0.3 stored no id, and RedisTimeSeries's format has none. A link from that format has the id RESTORED, and stands in for
-- any holder of its names that is missing. Both kinds get an id when the rule next writes.
--
-- In that format a series has its own present name, but its partner's name from the link. After a RENAME, the two restored links
-- therefore share only one name. Such links are paired if neither has a partner or another candidate.

local module = redis.register_module{name = 'timeseries', version = 11214, category = 'timeseries'}
local check = module.check
local aggregation = redis.require('timeseries_aggregate')
local new_bucket, TWA = aggregation.new_bucket, aggregation.TWA

local RULE, SOURCE, DESTINATION, ID, RESTORED = 128, 1, 2, 3, ''
local MAX_LABELS, MAX_RULES = 2048, 1024

local function unpack_list(packed) return packed == '' and {} or cmsgpack.unpack(packed) end
local function pack_list(list) return #list == 0 and '' or cmsgpack.pack(list) end

local function links_of(s, side) return side == SOURCE and unpack_list(s.links) or s.origin ~= '' and {unpack_list(s.origin)} or {} end

local function link_term(side, link) return module.key(side, link[SOURCE], link[DESTINATION]) end

-- The term of a restored link, by the name that it has for its partner.
local function restored_term(side, link) return module.key('restored', side, link[SOURCE + DESTINATION - side]) end

-- The field labels lists names and values in turn, links has a link for each rule, and origin that to the series' source.
local function index(s)
  local labels, terms = unpack_list(s.labels), {}
  for i = 1, #labels, 2 do terms[#terms + 1] = module.key(labels[i], labels[i + 1]) end
  for side = SOURCE, DESTINATION do
    for _, link in ipairs(links_of(s, side)) do
      terms[#terms + 1] = link_term(side, link)
      if link[ID] == RESTORED then terms[#terms + 1] = restored_term(side, link) end
    end
  end
  s:set_terms(terms)
end

local function get_rule(s, i)
  local r, at = s:buffer(2), (i - 1) * RULE
  return {kind = r:f64(at), duration = r:i64(at + 8), align = r:i64(at + 16)},
    {start = r:i64(at + 24), last = r:i64(at + 32), t2 = r:i64(at + 40), since = r:i64(at + 48), n = r:f64(at + 56),
      sum = r:f64(at + 64), scale = r:f64(at + 72), squares = r:f64(at + 80), min = r:f64(at + 88), max = r:f64(at + 96),
      v1 = r:f64(at + 104), v2 = r:f64(at + 112), area = r:f64(at + 120)}
end

local function set_open_bucket(s, i, b)
  local r, at = s:buffer(2), (i - 1) * RULE
  r:set_i64(at + 24, b.start)
  r:set_i64(at + 32, b.last)
  r:set_i64(at + 40, b.t2 or 0)
  r:set_i64(at + 48, b.since or 0)
  r:write(at + 56, struct.pack('<ddddddddd', b.n, b.sum, b.scale, b.squares, b.min, b.max, b.v1 or 0, b.v2 or 0, b.area or 0))
end

-- Does what `include` would for the open bucket of rule i, but in place. It returns false for anything unusual, and then changes nothing.
local function extend_open_bucket(s, i, time, value)
  local r, at = s:buffer(2), (i - 1) * RULE
  local n, sum = r:f64(at + 56), r:f64(at + 64) + value
  if n == 0 or sum - sum ~= 0 or r:f64(at) >= TWA or r:f64(at + 72) ~= 1 or time > r:i64(at + 32) then return false end
  r:set_i64(at + 40, time)
  r:set_f64(at + 56, n + 1)
  r:set_f64(at + 64, sum)
  r:set_f64(at + 80, r:f64(at + 80) + value * value)
  if value < r:f64(at + 88) then r:set_f64(at + 88, value) end
  if value > r:f64(at + 96) then r:set_f64(at + 96, value) end
  r:set_f64(at + 112, value)
  return true
end

local function add_rule(s, link, rule, b)
  local r, at, links = s:buffer(2), s.rules * RULE, unpack_list(s.links)
  check(s.rules < MAX_RULES, 'ERR TSDB: a series has at most 1024 rules')
  r:resize(at + RULE)
  r:set_f64(at, rule.kind)
  r:set_i64(at + 8, rule.duration)
  r:set_i64(at + 16, rule.align)
  links[#links + 1] = link
  s.rules, s.links = #links, pack_list(links)
  set_open_bucket(s, #links, b or new_bucket(-1, -1))
end

local function drop_rule(s, i)
  local r, links = s:buffer(2), unpack_list(s.links)
  r:move((i - 1) * RULE, i * RULE, r:size() - i * RULE)
  r:resize(r:size() - RULE)
  table.remove(links, i)
  s.rules, s.links = #links, pack_list(links)
  index(s)
end

redis.export{
  SOURCE = SOURCE, DESTINATION = DESTINATION, ID = ID, RESTORED = RESTORED, MAX_LABELS = MAX_LABELS, unpack_list = unpack_list,
  pack_list = pack_list, links_of = links_of, link_term = link_term, restored_term = restored_term, index = index, get_rule = get_rule,
  set_open_bucket = set_open_bucket, extend_open_bucket = extend_open_bucket, add_rule = add_rule, drop_rule = drop_rule,
}
