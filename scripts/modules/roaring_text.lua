#!lua name=roaring_text
-- The integers of Roaring bitmaps in arguments and replies, and the texts of R.JACCARD and R.STAT.

local module = redis.register_module{name = 'REDIS-ROARING', version = 10703, category = 'roaring'}
local store = redis.require('roaring_store')
local CHUNK_SIZE = store.CHUNK_SIZE

local EXACT_DIGITS, EXACT_CHUNKS = 15, 2 ^ 37 -- a Lua number holds so much exactly
local TAIL_DIGITS = 10
local MAX_EXACT_DECIMALS = 9

local function invalid(name, bits) return 'ERR invalid ' .. name .. ': must be an unsigned ' .. bits .. ' bit integer' end

-- These two return the chunk and the low part of an argument. The server has already made a number of one with 32 bits.

local function split32(n, name)
  if n < 0 or n >= 2 ^ 32 then module.check(false, invalid(name, 32)) end
  local low = n % CHUNK_SIZE
  return (n - low) / CHUNK_SIZE, low
end

local function split64(text, name)
  local n = #text <= EXACT_DIGITS and not text:find('%D') and tonumber(text)
  if n then return (n - n % CHUNK_SIZE) / CHUNK_SIZE, n % CHUNK_SIZE end
  local digits = text:match('^%+?(%d+)$') or module.check(false, invalid(name, 64))
  local head, tail = 0, tonumber(digits)
  if #digits > EXACT_DIGITS then head, tail = tonumber(digits:sub(1, -TAIL_DIGITS - 1)), tonumber(digits:sub(-TAIL_DIGITS)) end
  -- The integer is head * 10^10 + tail. Dividing the power first keeps every step exact.
  local rest = head * (10 ^ TAIL_DIGITS % CHUNK_SIZE) + tail
  local chunk = head * math.floor(10 ^ TAIL_DIGITS / CHUNK_SIZE) + math.floor(rest / CHUNK_SIZE)
  if not (chunk < 2 ^ 48) then module.check(false, invalid(name, 64)) end
  return chunk, rest % CHUNK_SIZE
end

-- Returns an integer for a reply. From 2^63 on, that must be a string.
local function join(chunk, low)
  if chunk < EXACT_CHUNKS then return chunk * CHUNK_SIZE + low end
  local n = redis.int64.from_halves(math.floor(chunk / CHUNK_SIZE), chunk % CHUNK_SIZE * CHUNK_SIZE + low)
  return n < 0 and n:unsigned() or n
end

-- Formats a ratio from 0 to 1: exactly if it has few decimals, and otherwise with all digits of a double.
local function ratio(part, whole)
  if part == 0 or part == whole then return whole == 0 and '-1' or part == 0 and '0' or '1' end
  local text, rest = '0.', part
  for _ = 1, MAX_EXACT_DECIMALS do
    text, rest = text .. math.floor(rest * 10 / whole), rest * 10 % whole
    if rest == 0 then return text end
  end
  return string.format('%.17g', part / whole)
end

local PLAIN_STATISTICS = 'type: %s\ncardinality: %d\nnumber of containers: %d\nmax value: %s\nmin value: %s\n' ..
  'number of array containers: %d\n\tarray container values: %d\n\tarray container bytes: %d\n' ..
  'bitset  containers: %d\n\tbitset  container values: %d\n\tbitset  container bytes: %d\n' ..
  'run containers: %d\n\trun container values: %d\n\trun container bytes: %d\n'
local JSON_FORM = '{"number_of_containers":"%d","container_cardinality":"%d","container_allocated_bytes":"%d"}'
local JSON_STATISTICS = '{"type":"%s","cardinality":"%d","number_of_containers":"%d","max_value":"%s","min_value":"%s",' ..
  '"array_container":' .. JSON_FORM .. ',"bitset_container":' .. JSON_FORM .. ',"run_container":' .. JSON_FORM .. '}'

-- Returns the containers, integers and portable bytes of each form.
local function totals(bitmap)
  local by_form = {[store.LIST] = {0, 0, 0}, [store.BITSET] = {0, 0, 0}, [store.RUNS] = {0, 0, 0}}
  for _, entry in store.containers(bitmap) do
    local form = store.form(entry)
    local sums = by_form[form]
    local bytes = form == store.LIST and #entry or form == store.BITSET and store.BITSET_BYTES or #entry - #store.RUNS_MARK + 2
    sums[1], sums[2], sums[3] = sums[1] + 1, sums[2] + store.cardinality(bitmap, entry), sums[3] + bytes
  end
  return by_form[store.LIST], by_form[store.BITSET], by_form[store.RUNS]
end

local function decimal(chunk, low)
  local n = join(chunk, low)
  return type(n) == 'string' and n or string.format('%d', n)
end

local function statistics(bitmap, bits, as_json)
  local lists, bitsets, runs = totals(bitmap)
  local largest, smallest = '0', decimal(2 ^ (bits - 16) - 1, CHUNK_SIZE - 1)
  if bitmap.count > 0 then largest, smallest = decimal(store.extreme(bitmap, true)), decimal(store.extreme(bitmap, false)) end
  return string.format(as_json and JSON_STATISTICS or PLAIN_STATISTICS, bits == 32 and 'bitmap' or 'bitmap64', bitmap.count,
    lists[1] + bitsets[1] + runs[1], largest, smallest, lists[1], lists[2], lists[3], bitsets[1], bitsets[2], bitsets[3], unpack(runs))
end

redis.export{invalid = invalid, split32 = split32, split64 = split64, join = join, ratio = ratio, statistics = statistics}
