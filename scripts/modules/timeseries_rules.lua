#!lua name=timeseries_rules
-- Compaction rules at work, and the addition of a sample. timeseries_links.lua explains the links between series.

local module = redis.register_module{name = 'timeseries', version = 11214, category = 'timeseries'}
local check = module.check
local store = redis.require('timeseries')
local earlier, newest, horizon, append, upsert = store.earlier, store.newest, store.horizon, store.append, store.upsert
local remove, keep_expired = store.remove, store.keep_expired
local aggregation = redis.require('timeseries_aggregate')
local TWA, place_of, bucket_bounds, new_bucket = aggregation.TWA, aggregation.place_of, aggregation.bucket_bounds, aggregation.new_bucket
local include, include_run, reach_back = aggregation.include, aggregation.include_run, aggregation.reach_back
local aggregate, each_match, neighbor = aggregation.aggregate, aggregation.each_match, aggregation.neighbor
local COUNT_NAN, takes = aggregation.COUNT_NAN, aggregation.takes
local linking = redis.require('timeseries_links')
local SOURCE, DESTINATION, ID, RESTORED = linking.SOURCE, linking.DESTINATION, linking.ID, linking.RESTORED
local unpack_list, pack_list, links_of, link_term = linking.unpack_list, linking.pack_list, linking.links_of, linking.link_term
local restored_term, index, get_rule, set_open_bucket = linking.restored_term, linking.index, linking.get_rule, linking.set_open_bucket
local add_rule, drop_rule, extend_open_bucket = linking.add_rule, linking.drop_rule, linking.extend_open_bucket
local Series = redis.require('timeseries_rdb').Series

local BLOCK, KEEP_LAST, KEEP_FIRST, KEEP_MIN, KEEP_MAX = 1, 2, 3, 4, 5
local POLICIES = {'block', 'last', 'first', 'min', 'max', 'sum'}

local default_policy = module.parameter{name = 'duplicate-policy', type = 'string', default = 'block'}

local function same_names(a, b) return a[SOURCE] == b[SOURCE] and a[DESTINATION] == b[DESTINATION] end
local function has_id(link) return link[ID] and link[ID] ~= RESTORED end
local function new_id() return redis.crypto.random_bytes(8) end

-- Returns a series' own form of a link, and the number of its rule. With `loosely`, either may be a restored one.
local function holds(s, side, link, loosely)
  for i, own in ipairs(links_of(s, side)) do
    if same_names(own, link) and (own[ID] == link[ID] or loosely and (own[ID] == RESTORED or link[ID] == RESTORED)) then return own, i end
  end
end

-- Calls visit(key, series, own link, rule number) for the holders of one side of a link, the likeliest first, until it returns
-- a value. Returns its results. If several have been renamed, as copies that evald 0.3 made can be, `preferred` comes first.
local function each_holder(side, link, preferred, visit)
  local function try(key, loosely)
    local s = key and Series.find(key)
    if not s then return end
    local own, i = holds(s, side, link)
    if not own and loosely then own, i = holds(s, side, link, true) end
    if own then return visit(key, s, own, i) end
  end
  local found, detail, i = try(link[side], link[ID] == RESTORED)
  if found then return found, detail, i end
  local searched, keys = pcall(Series.search, {all = {link_term(side, link)}}) -- one shard of several cannot search
  keys = searched and keys or {}
  if preferred then table.insert(keys, 1, preferred) end
  table.insert(keys, 1, link[side])
  for _, loosely in ipairs{false, true} do
    for _, key in ipairs(keys) do
      found, detail, i = try(key, loosely)
      if found then return found, detail, i end
    end
  end
end

local function hash_tag(key) return key:find('{', 1, true) and key:match('^[^{]*{([^}]+)}') or key end

-- Returns whether the slot of a name keeps a command on `key` from opening it. Before a first rebalance, the server counts the attempt.
local function out_of_reach(key, name)
  if not name or name == key or hash_tag(name) == hash_tag(key) then return false end
  local opened, refusal = pcall(Series.find, name)
  if opened then return false end
  refusal = type(refusal) == 'table' and refusal.err or refusal
  return refusal:find('non local key', 1, true) or refusal:find('same slot', 1, true)
end

local function crosses_slots(key, link) return out_of_reach(key, link[SOURCE]) or out_of_reach(key, link[DESTINATION]) end

-- Like partner, for a series whose link has the same two names. The link of that series must lead back here.
local function exact_partner(key, side, link)
  return each_holder(SOURCE + DESTINATION - side, link, nil, function(name, s, theirs, i)
    if link[side] == key and link[ID] == theirs[ID] then return name, s, i end
    local owner, id = each_holder(side, theirs, key, function(holder, _, own) return holder, own[ID] end)
    if owner == key and id == link[ID] then return name, s, i end
  end)
end

-- Returns whether the links of a source and a destination can be one rule that was dumped after a RENAME of either series.
-- A destination that was not restored qualifies only if a search can show that it has no other source.
local function may_be_renamed(from, to, searched)
  if from[ID] ~= RESTORED then return false end
  if to[ID] == RESTORED then return from[SOURCE] == to[SOURCE] or from[DESTINATION] == to[DESTINATION] end
  return searched and from[DESTINATION] == to[DESTINATION]
end

-- Lists the links without an exact partner that may be the other side of a link.
local function candidates(key, side, link)
  local other, list, seen = SOURCE + DESTINATION - side, {}, {[key] = true}
  local searched, names = pcall(Series.search, {all = {restored_term(other, link)}})
  names = searched and names or {}
  names[#names + 1] = link[other]
  for _, name in ipairs(names) do
    local s = not seen[name] and Series.find(name)
    seen[name] = true
    for i, theirs in ipairs(s and links_of(s, other) or {}) do
      if may_be_renamed(side == SOURCE and link or theirs, side == SOURCE and theirs or link, searched)
        and not crosses_slots(name, theirs) and not exact_partner(name, other, theirs) then
        list[#list + 1] = {key = name, series = s, link = theirs, rule = i}
      end
    end
  end
  return list
end

-- Returns the key and the series at the other side of a link of `key`, and its number for the rule, unless the rule has ended.
local function partner(key, side, link)
  if crosses_slots(key, link) then
    check(false, "ERR TSDB: the compaction rule from '" .. link[SOURCE] .. "' to '" .. link[DESTINATION] ..
      "' has keys in different slots. Delete it with TS.DELETERULE " .. key .. ' ' .. key .. ', which keeps all samples')
  end
  if not link[side] then return end
  local name, s, i = exact_partner(key, side, link)
  if name then return name, s, i end
  local found, second = unpack(candidates(key, side, link), 1, 2)
  if not found or second then return end
  for _, rival in ipairs(candidates(found.key, SOURCE + DESTINATION - side, found.link)) do
    if rival.key ~= key or not same_names(rival.link, link) then return end
  end
  return found.key, found.series, found.rule
end

local function connect(source_key, source, key, destination, rule)
  local link = {source_key, key, new_id()}
  add_rule(source, link, rule)
  destination.origin = pack_list(link)
  index(source)
  index(destination)
end

-- Drops rule i, which has no destination. Its candidates are released, or a rival rule would get them by elimination.
local function end_rule(key, s, i, link)
  drop_rule(s, i)
  if link[ID] ~= RESTORED then return end
  for _, candidate in ipairs(candidates(key, SOURCE, link)) do
    candidate.series.origin = ''
    index(candidate.series)
  end
  redis.log(redis.LOG_WARNING, "the restored compaction rule from '" .. key .. "' to '" .. link[DESTINATION] ..
    "' has ended: its destination is missing or was renamed. Create it again with TS.CREATERULE")
end

-- Returns the key and the series that rule i writes to, and updates its link. It drops a rule that has ended.
-- `links` is the unpacked field of the series, which this keeps up to date.
local function destination_of(key, s, links, i)
  local name, destination = partner(key, SOURCE, links[i])
  if not name then return end_rule(key, s, i, table.remove(links, i)) end
  local link = links[i]
  if not (has_id(link) and same_names(link, {key, name}) and destination.origin == pack_list(link)) then
    links[i] = {key, name, has_id(link) and link[ID] or new_id()}
    s.links = pack_list(links) -- first: a replica refuses a call whose first write is to an undeclared key
    destination.origin = pack_list(links[i])
    index(s)
    index(destination)
  end
  return name, destination
end

-- Returns whether a series has lost a rule, or a rule has new names, since its field links was `before`. Replicas have their own ids.
local function relinked_since(s, before)
  if s.links == before then return false end
  local old, new = unpack_list(before), unpack_list(s.links)
  for i, link in ipairs(old) do
    if not same_names(link, new[i] or {}) then return true end
  end
  return false
end

-- Returns the time and value of the open bucket of the rule that writes to a series, as a list.
local function open_sample(key, s)
  local _, source, i = partner(key, DESTINATION, unpack_list(s.origin))
  if not source then return end
  local rule, b = get_rule(source, i)
  if b.n > 0 then return {b.start, aggregate(b, rule.kind)} end
end

local function replace(_, new) return new end

local function write_bucket(destination, time, value)
  local last = newest(destination)
  if not last or time > last then
    append(destination, time, value)
  elseif time >= horizon(destination) then
    upsert(destination, time, value, replace)
  end
end

-- Gives rule i a sample that is newer than all others.
local function advance_rule(key, s, links, i, time, value)
  if extend_open_bucket(s, i, time, value) then return end
  local rule, b = get_rule(s, i)
  local closed = time > b.last and b
  if closed and b.n > 0 then
    local name, destination = destination_of(key, s, links, i)
    if not name then return end
    write_bucket(destination, b.start, aggregate(b, rule.kind, b.last + 1, value == value and time, value))
    module.notify('ts.add:dest', name)
  end
  if closed then b = new_bucket(bucket_bounds(time, rule.duration, rule.align)) end
  if takes(rule.kind, value) then
    include(b, rule.kind, time, value)
    if rule.kind == TWA and closed and closed.n > 0 then
      reach_back(b, b.start, closed.t2, closed.v2)
    elseif rule.kind == TWA and b.n == 1 and s.has_nan == 1 then
      reach_back(b, b.start, neighbor(s, {kind = TWA}, nil, b.start))
    end
  end
  set_open_bucket(s, i, b)
end

-- Computes the bucket around a time from the stored samples: the open one into the rule, any other into its destination.
local function recompute(s, i, rule, destination, time)
  local b, q = new_bucket(bucket_bounds(time, rule.duration, rule.align)), {kind = rule.kind}
  each_match(s, q, nil, b.start, b.last, false, function(...) include_run(b, rule.kind, ...) end)
  if b.n > 0 and rule.kind == TWA then reach_back(b, b.start, neighbor(s, q, nil, b.start)) end
  if b.last >= newest(s) then
    set_open_bucket(s, i, b)
  elseif b.n > 0 and rule.kind == TWA then
    write_bucket(destination, b.start, aggregate(b, TWA, b.last + 1, neighbor(s, q, nil, b.last, true)))
  elseif b.n > 0 then
    write_bucket(destination, b.start, aggregate(b, rule.kind))
  elseif rule.kind == COUNT_NAN then -- a number may have replaced the only NaN
    local oldest = horizon(destination)
    remove(destination, b.start, b.start)
    keep_expired(destination, oldest)
  end
end

-- Brings rule i up to date after a range was removed. The bucket of the newest sample is open again.
local function retract_rule(key, s, links, i, from, to)
  local _, destination = destination_of(key, s, links, i)
  if not destination then return end
  local rule, open = get_rule(s, i)
  local last, start, oldest = newest(s), bucket_bounds(from, rule.duration, rule.align), horizon(destination)
  remove(destination, start, to)
  if last then
    if last < open.start then
      local reopened = bucket_bounds(last, rule.duration, rule.align)
      remove(destination, reopened, reopened)
    end
    if start <= last then recompute(s, i, rule, destination, from) end
    recompute(s, i, rule, destination, earlier(to, last))
  else
    set_open_bucket(s, i, new_bucket(-1, -1))
  end
  keep_expired(destination, oldest)
end

local function resolver(policy)
  return function(old, new)
    if policy == BLOCK or policy >= KEEP_MIN and (old ~= old) ~= (new ~= new) then return nil end
    if new ~= new then return old end
    if policy == KEEP_LAST or old ~= old then return new end
    if policy == KEEP_FIRST then return old end
    if policy == KEEP_MIN then return math.min(old, new) end
    if policy == KEEP_MAX then return math.max(old, new) end
    return old + new
  end
end

local function store_sample(key, s, links, time, value, policy)
  local last, last_value = newest(s)
  local late = last and time <= last
  if late or last and s.ignores == 1 then
    if time < horizon(s) then return nil, 'ERR TSDB: Timestamp is older than retention' end
    policy = policy or s.policy > 0 and s.policy or place_of(default_policy(), POLICIES)
    if policy == KEEP_LAST and time >= last and time - last <= s.ignore_time and math.abs(value - last_value) <= s.ignore_value
      and s.origin == '' then
      return last
    end
  end
  if not late then
    if value ~= value then s.has_nan = 1 end
    append(s, time, value)
    for i = s.rules, 1, -1 do advance_rule(key, s, links, i, time, value) end
    return time
  end
  if not upsert(s, time, value, resolver(policy)) then
    if policy ~= BLOCK then return nil, 'ERR TSDB: Error at upsert, the policies MIN, MAX and SUM cannot combine NaN with a number' end
    return nil, 'ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK mode'
  end
  if value ~= value then s.has_nan = 1 end
  for i = s.rules, 1, -1 do
    local _, destination = destination_of(key, s, links, i)
    if destination then recompute(s, i, get_rule(s, i), destination, time) end
  end
  return time
end

-- Adds a sample under a duplicate policy, or the series' own. Returns the time for the reply, or nil and an error.
-- A third result tells whether a link has changed.
local function add_sample(key, s, time, value, policy)
  if s.rules == 0 then
    if s.ignores == 0 and value == value and append(s, time, value) then return time end
    return store_sample(key, s, nil, time, value, policy)
  end
  local links = s.links
  local list = unpack_list(links)
  for i = 1, #list do crosses_slots(key, list[i]) end -- a rebalance must not wait for a bucket to close
  local reply, refusal = store_sample(key, s, list, time, value, policy)
  return reply, refusal, relinked_since(s, links)
end

redis.export{
  KEEP_LAST = KEEP_LAST, POLICIES = POLICIES, holds = holds, out_of_reach = out_of_reach, crosses_slots = crosses_slots,
  partner = partner, connect = connect, destination_of = destination_of, relinked_since = relinked_since, open_sample = open_sample,
  default_policy = default_policy, retract_rule = retract_rule, add_sample = add_sample,
}
