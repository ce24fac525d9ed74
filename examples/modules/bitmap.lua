#!lua name=bitmap
-- A compressed set of 32-bit integers, after Roaring bitmaps (Chambi et al., 2016). It is small if the numbers are sparse,
-- and fast if they are dense.

local module = redis.register_module{name = 'bitmap', category = 'cbitmap'}
local check = module.check

-- Map 1 has a container for each block of 65,536 numbers that is not empty. A container of DENSE bytes has a bit for each
-- number. A shorter one is a sorted array of u16.
local BLOCK, DENSE, MAX_SPARSE = 65536, 8192, 1024

local Bitmap = module.type{name = 'cbitmap', version = 1, fields = {'count'}}

-- Returns the key of a number's container, and its position there.
local function locate(n)
  check(n >= 0 and n < 2 ^ 32, 'ERR the offset must be between 0 and 4294967295')
  return module.key(math.floor(n / BLOCK)), n % BLOCK
end

local function contains(container, position)
  if #container == DENSE then return module.buffer(container):bit(position) end
  return select(2, module.array('u16', container):search(position))
end

-- Returns a container as a buffer of bits that may be changed.
local function expand(container)
  local bits = module.buffer(DENSE)
  if #container == DENSE then
    bits:write(0, container)
  else
    for _, position in ipairs(module.array('u16', container):list()) do bits:set_bit(position, true) end
  end
  return bits
end

local function positions(bits)
  local list, position = {}, bits:next_bit(0)
  while position do
    list[#list + 1] = position
    position = position < BLOCK - 1 and bits:next_bit(position + 1)
  end
  return list
end

-- Stores a buffer of bits in the smaller form, and returns how many are set.
local function store(bitmap, block, bits)
  local count = bits:count_bits()
  if count == 0 then
    bitmap:map(1):delete(block)
  else
    bitmap:map(1):set(block, count > MAX_SPARSE and bits:read() or module.array('u16', positions(bits)):bytes())
  end
  return count
end

module.command{
  syntax = 'CB.SETBIT key offset:integer bit:integer',
  summary = 'Sets or clears a bit, and returns its previous value.',
  callback = function(key, offset, bit)
    check(bit == 0 or bit == 1, 'ERR the bit must be 0 or 1')
    local bitmap, block, position = Bitmap.open(key) or Bitmap.create(key), locate(offset)
    local container = bitmap:map(1):get(block) or ''
    local old = contains(container, position) and 1 or 0
    if old == bit then return old end
    if #container < 2 * MAX_SPARSE and bit == 1 then
      local at = 2 * (module.array('u16', container):search(position) - 1)
      bitmap:map(1):set(block, container:sub(1, at) .. struct.pack('<H', position) .. container:sub(at + 1))
    else
      local bits = expand(container)
      bits:set_bit(position, bit == 1)
      store(bitmap, block, bits)
    end
    bitmap.count = bitmap.count + bit - old
    return old
  end,
}

module.command{
  syntax = 'CB.GETBIT key offset:integer',
  summary = 'Returns a bit.',
  flags = {'no-writes', 'fast'},
  callback = function(key, offset)
    local bitmap, block, position = Bitmap.open(key), locate(offset)
    return contains(bitmap and bitmap:map(1):get(block) or '', position) and 1 or 0
  end,
}

module.command{
  syntax = 'CB.BITCOUNT key',
  summary = 'Returns how many bits are set.',
  flags = {'no-writes', 'fast'},
  callback = function(key)
    local bitmap = Bitmap.open(key)
    return bitmap and bitmap.count or 0
  end,
}

module.command{
  syntax = 'CB.MEMBERS key',
  summary = 'Returns the offsets of the set bits in ascending order.',
  flags = {'no-writes'},
  callback = function(key)
    local bitmap, reply = Bitmap.open(key), {}
    if not bitmap then return reply end
    local blocks, containers = bitmap:map(1):range()
    for i, container in ipairs(containers) do
      local base = module.unkey(blocks[i]) * BLOCK
      for _, position in ipairs(positions(expand(container))) do reply[#reply + 1] = base + position end
    end
    return reply
  end,
}

local OPERATIONS = {AND = 'band', OR = 'bor', XOR = 'bxor', DIFF = 'bandnot'}

module.command{
  syntax = 'CB.BITOP operation destination:key source:readkey...',
  summary = 'Stores the AND, OR, XOR or DIFF of bitmaps, and returns how many bits are set.',
  callback = function(operation, destination, sources)
    local method = check(OPERATIONS[operation:upper()], 'ERR the operation must be AND, OR, XOR or DIFF')
    local inputs, blocks = {}, {} -- everything is read first, because the destination may be a source
    for i, name in ipairs(sources) do
      local source = Bitmap.open(name)
      inputs[i] = {}
      if source then
        local keys, containers = source:map(1):range()
        for j, block in ipairs(keys) do inputs[i][block], blocks[block] = containers[j], true end
      end
    end
    local result, count = Bitmap.create(destination), 0
    for block in pairs(blocks) do
      local bits = expand(inputs[1][block] or '')
      local words = bits:array('u32')
      for i = 2, #inputs do
        local other = inputs[i][block] or ''
        words[method](words, #other == DENSE and module.array('u32', other) or expand(other):array('u32'))
      end
      count = count + store(result, block, bits)
    end
    result.count = count
    return count
  end,
}
