#!lua name=vectorset_store
-- How a vector set is stored. Vectors are normalized, and then kept as floats, as bytes from -127 to 127, or as their signs.

local module = redis.register_module{name = 'vectorset', version = 1}

-- The map SCALES has two floats for each element: its vector's length, and the component that the byte 127 stands for.
-- The buffer PROJECTION has a row of `inputs` floats for each dimension, if the set reduces its vectors.
local SCALES, ATTRIBUTES, VECTORS, PROJECTION = 1, 2, 3, 1
local FLOATS, BYTES, SIGNS = 0, 1, 2
local MAX_DIMENSIONS, MIN_M, MAX_M = 65536, 4, 4096

-- Sets up a new set, and returns its vectors.
local function configure(set, quantization, dimensions, m, effort)
  set.quantization, set.dimensions, set.m = quantization, dimensions, m
  local kind = quantization == FLOATS and 'f32' or quantization == BYTES and 'i8' or 'bit'
  return set:vectors(VECTORS, {dimensions = dimensions, metric = 'cosine', type = kind, m = m, effort = effort})
end

-- The projection is the top of a Hadamard matrix, so every server derives the same one.
local function add_projection(set, inputs)
  set.inputs = inputs
  set:buffer(PROJECTION):resize(4 * inputs * set.dimensions)
  local row = module.array('f32', inputs)
  row[1] = 1 / math.sqrt(inputs)
  for i = 0, set.dimensions - 1 do
    local done = 1
    while done < inputs do
      local sign = bit.band(i, done) == 0 and 1 or -1
      for j = 1, math.min(done, inputs - done) do row[done + j] = sign * row[j] end
      done = 2 * done
    end
    set:buffer(PROJECTION):array('f32', 4 * inputs * i, inputs):copy(row)
  end
end

local function project(set, vector)
  local matrix, inputs, reduced = set:buffer(PROJECTION):array('f32'), #vector, module.array('f32', set.dimensions)
  for i = 1, #reduced do reduced[i] = matrix:dot(vector, (i - 1) * inputs + 1, i * inputs) end
  return reduced
end

-- Returns the stored form of an array of floats, and its entry in SCALES.
local function encode(set, vector)
  local n, quantization, length, range = #vector, set.quantization, math.sqrt(vector:dot(vector)), 0
  module.check(length < math.huge, 'ERR invalid vector specification')
  if length == 0 then length = 1 end
  local stored = module.array(quantization == FLOATS and 'f32' or 'u8', quantization == SIGNS and math.ceil(n / 8) or n)
  if quantization == FLOATS then
    length = struct.unpack('<f', struct.pack('<f', length)) -- decode multiplies by the length as it is stored
    stored:add(vector, 1 / length)
  elseif quantization == BYTES then
    local largest = math.max(vector:max(), -vector:min())
    local scale = largest > 0 and 127 / largest or 0
    for i = 1, n do stored[i] = bit.band(vector[i] * scale, 255) end -- the bit library rounds to the nearest integer
    range = largest / length
  else
    for i = 0, n - 1 do
      local at = bit.rshift(i, 3) + 1
      if vector[i + 1] > 0 then stored[at] = stored[at] + bit.lshift(1, i % 8) end
    end
  end
  return stored:bytes(), struct.pack('<ff', length, range)
end

-- Returns an element's vector as an array of floats, as far as its stored form has kept it.
local function decode(set, element)
  local blob, vector = set:vectors(VECTORS):get(element), module.array('f32', set.dimensions)
  local length, range = struct.unpack('<ff', set:map(SCALES):get(element))
  if set.quantization == FLOATS then
    vector:add(module.array('f32', blob), length)
  elseif set.quantization == BYTES then
    for i = 1, #vector do vector[i] = ((blob:byte(i) + 128) % 256 - 128) * range / 127 * length end
  else
    for i = 0, #vector - 1 do vector[i + 1] = bit.rshift(blob:byte(bit.rshift(i, 3) + 1), i % 8) % 2 * 2 - 1 end
  end
  return vector
end

-- Returns an element's stored form as Redis has it: signs fill whole 64-bit words.
local function raw(set, element)
  local blob = set:vectors(VECTORS):get(element)
  return set.quantization == SIGNS and blob .. string.rep('\0', -#blob % 8) or blob
end

redis.export{
  SCALES = SCALES, ATTRIBUTES = ATTRIBUTES, VECTORS = VECTORS, PROJECTION = PROJECTION, FLOATS = FLOATS, BYTES = BYTES,
  SIGNS = SIGNS, MAX_DIMENSIONS = MAX_DIMENSIONS, MIN_M = MIN_M, MAX_M = MAX_M,
  configure = configure, add_projection = add_projection, project = project, encode = encode, decode = decode, raw = raw,
}
