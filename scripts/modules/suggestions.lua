#!lua name=suggestions
-- Suggestions for auto-completion, with the commands and the RDB format of RediSearch. The other FT commands are in engine/datatype/search.
--
-- An entry's id is its text in lower case, a zero byte, and the text itself. So the entries with a prefix are one range of a map.

local module = redis.register_module{name = 'search', category = 'search'}
local check = module.check

local SCORES, PAYLOADS = 1, 2 -- maps by id. SCORES has a float, and the number of characters
local MAX_BYTES, BATCH, DEFAULT_RESULTS = 1024, 512, 5
local EXACT_SCORE, TYPO_FACTOR, TRIM_FACTOR = 2 ^ 31, 2.718281828459045 ^ -2, 10
local CHARACTER, AFTER, FORBIDDEN = '.[\128-\191]*', '\255', '[%z\255]'

-- Folds a Latin, Greek or Cyrillic letter of two bytes. Stored ids depend on this function.
local function fold_letter(letter)
  local c = letter:byte(1) % 32 * 64 + letter:byte(2) % 64
  if c >= 0xC0 and c <= 0xDE and c ~= 0xD7 or c >= 0x391 and c <= 0x3AB or c >= 0x410 and c <= 0x42F then
    c = c + 32
  elseif c >= 0x400 and c <= 0x40F then
    c = c + 80
  elseif c >= 0x100 and c <= 0x137 and c ~= 0x130 or c >= 0x14A and c <= 0x177 or c >= 0x218 and c <= 0x21B or c == 0x3C2
    or c >= 0x48A and c <= 0x4BF then
    c = c + 1 - c % 2
  elseif c >= 0x139 and c <= 0x148 or c >= 0x179 and c <= 0x17E then
    c = c + c % 2
  elseif c >= 0x386 and c <= 0x38F and c ~= 0x387 then
    c = c + (c == 0x386 and 38 or c <= 0x38A and 37 or c == 0x38C and 64 or 63)
  end
  return string.char(192 + math.floor(c / 64), 128 + c % 64)
end

local function fold(text) return (text:lower():gsub('[\195-\210][\128-\191]', fold_letter)) end
local function length_of(text) return select(2, text:gsub(CHARACTER, '')) end
local function is_valid(text) return #text <= MAX_BYTES and not text:find(FORBIDDEN) end
local function id_of(text) return fold(text) .. '\0' .. text end
local function text_of(id) return id:sub((#id + 3) / 2) end
local function as_float(x) return (struct.unpack('<f', struct.pack('<f', x))) end

local function put(dictionary, text, score, increase, payload)
  check(text ~= '' and is_valid(text), 'ERR a suggestion must have 1 to 1024 bytes of UTF-8, and no zero byte')
  local id, scores = id_of(text), dictionary:map(SCORES)
  local old = increase and scores:get(id)
  if old then score = score + struct.unpack('<f', old) end
  check(score == score, 'ERR invalid score')
  scores:set(id, struct.pack('<fH', score, length_of(text)))
  if payload and payload ~= '' then dictionary:map(PAYLOADS):set(id, payload) end
end

-- Calls visit(id, score, characters) for the entries with a folded prefix.
local function each_entry(scores, prefix, visit)
  local from = prefix
  while from do
    local ids, records = scores:range(from, prefix .. AFTER, BATCH)
    for i = 1, #ids do visit(ids[i], struct.unpack('<fH', records[i])) end
    from = ids[BATCH] and ids[BATCH] .. '\0'
  end
end

-- Strings in RediSearch's format end in a zero byte. Version 1 adds payloads, and 2 a count that suggestions do not use.
local Dictionary = module.type{
  name = 'trietype0', version = 880, -- a user's type may have had this name first
  rdb = {
    version = 1, newest = 2,
    save = function(dictionary, write)
      local scores, payloads = dictionary:map(SCORES), dictionary:map(PAYLOADS)
      write('i', scores:count())
      each_entry(scores, '', function(id, score) write('sds', text_of(id) .. '\0', score, (payloads:get(id) or '') .. '\0') end)
    end,
    load = function(dictionary, read, version)
      for _ = 1, read('i') do
        local text, score = read('sd')
        put(dictionary, text:sub(1, -2), score, false, version >= 1 and read('s'):sub(1, -2))
        if version >= 2 then read('i') end
      end
    end,
  },
}

-- Returns the prefixes within one edit of a prefix that may have entries. None of them begins with another.
local function similar_prefixes(scores, prefix)
  local all, distinct = {prefix}, {}
  local function add(other)
    if scores:count(other, other .. AFTER) > 0 then all[#all + 1] = other end
  end
  for at, own in prefix:gmatch('()(' .. CHARACTER .. ')') do
    local head, tail = prefix:sub(1, at - 1), prefix:sub(at + #own)
    add(head .. tail)
    local id = tail ~= '' and scores:range(head .. '\1', head .. AFTER, 1)[1]
    while id do -- once for each character that follows the head
      local branch = head .. id:match(CHARACTER, at)
      add(branch .. tail)
      add(branch .. own .. tail)
      id = scores:range(branch .. AFTER, head .. AFTER, 1)[1]
    end
  end
  table.sort(all)
  for _, other in ipairs(all) do
    local last = distinct[#distinct]
    if not last or other:sub(1, #last) ~= last then distinct[#distinct + 1] = other end
  end
  return distinct
end

local function better(a, b) return a.score > b.score or a.score == b.score and a.id < b.id end

local function best_matches(scores, prefix, fuzzy, most)
  local hits, least, length, beyond, longer = {}, nil, length_of(prefix), prefix .. AFTER, prefix .. '\1'
  local function prune()
    table.sort(hits, better)
    for i = #hits, most + 1, -1 do hits[i] = nil end
    least = hits[most] and hits[most].score
  end
  local function visit(id, score, characters)
    if fuzzy and (id < prefix or id > beyond) then
      score = score * TYPO_FACTOR
    elseif characters == length and id < longer then
      score = EXACT_SCORE
    end
    score = score / math.sqrt(1 + math.abs(characters - length))
    if least and score <= least then return end -- ids ascend, so it would lose a tie
    hits[#hits + 1] = {id = id, score = score}
    if #hits >= 2 * most then prune() end
  end
  for _, start in ipairs(fuzzy and similar_prefixes(scores, prefix) or {prefix}) do each_entry(scores, start, visit) end
  prune()
  return hits
end

module.command{
  syntax = 'FT.SUGADD key string score:number [INCR] [PAYLOAD payload]',
  summary = 'Adds a suggestion or changes its score, and returns the number of suggestions.',
  flags = {'verbatim'},
  errors = {score = 'ERR invalid score'},
  callback = function(key, text, score, increase, payload)
    local dictionary = Dictionary.open(key) or Dictionary.create(key)
    put(dictionary, text, score, increase, payload)
    return dictionary:map(SCORES):count()
  end,
}

module.command{
  syntax = 'FT.SUGGET key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [TRIM] [MAX max:integer]',
  summary = 'Returns the best suggestions that begin with a prefix.',
  flags = {'no-writes'},
  callback = function(key, prefix, fuzzy, with_scores, with_payloads, trim, most)
    check(not most or most > 0, 'ERR MAX must be positive')
    local dictionary, reply = Dictionary.open(key), {}
    if not dictionary or not is_valid(prefix) then return reply end
    local hits = best_matches(dictionary:map(SCORES), fold(prefix), fuzzy, most or DEFAULT_RESULTS)
    for i, hit in ipairs(hits) do
      if trim and i > 1 and hit.score < hits[1].score / TRIM_FACTOR then break end
      reply[#reply + 1] = text_of(hit.id)
      if with_scores then reply[#reply + 1] = {double = as_float(hit.score)} end
      if with_payloads then reply[#reply + 1] = dictionary:map(PAYLOADS):get(hit.id) or module.null end
    end
    return reply
  end,
}

module.command{
  syntax = 'FT.SUGDEL key string',
  summary = 'Deletes a suggestion, and the key with the last one.',
  flags = {'verbatim', 'allow-oom'},
  callback = function(key, text)
    local dictionary, id = Dictionary.open(key), is_valid(text) and id_of(text)
    if not (dictionary and id and dictionary:map(SCORES):delete(id)) then return 0 end
    dictionary:map(PAYLOADS):delete(id)
    if dictionary:map(SCORES):count() == 0 then dictionary:delete() end
    return 1
  end,
}

module.command{
  syntax = 'FT.SUGLEN key',
  summary = 'Returns the number of suggestions.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local dictionary = Dictionary.open(key)
    return dictionary and dictionary:map(SCORES):count() or 0
  end,
}
