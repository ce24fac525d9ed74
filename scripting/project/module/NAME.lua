#!lua name=NAME
-- A ring buffer of numbers. When it is full, a new sample replaces the oldest.

local module = redis.register_module{name = 'ring', version = 1, category = 'ring'}
local default_size = module.parameter{name = 'size', type = 'integer', default = 100, min = 1}

-- Buffer 1 has 8 bytes for each sample.
local Ring = module.type{name = 'ring', version = 1, fields = {'size', 'first', 'count'}}

local function offset(ring, i)
  return (ring.first + i) % ring.size * 8
end

local function pop(ring)
  local sample = ring:buffer(1):f64(offset(ring, 0))
  ring.first, ring.count = (ring.first + 1) % ring.size, ring.count - 1
  return sample
end

module.command{
  syntax = 'RING.CREATE key [SIZE size:integer]',
  summary = 'Creates an empty ring.',
  callback = function(key, size)
    module.check(not Ring.open(key), 'ERR the ring exists')
    local ring = Ring.create(key)
    ring.size = size or default_size()
    module.check(ring.size > 0, 'ERR size must be positive') -- an error also rolls back the new key
    ring:buffer(1):resize(ring.size * 8)
    return module.OK
  end,
}

module.command{
  syntax = 'RING.PUSH key sample:number...',
  summary = 'Appends samples and returns how many the ring holds.',
  callback = function(key, samples)
    local ring = module.check(Ring.open(key), 'ERR no such ring')
    for _, sample in ipairs(samples) do
      if ring.count == ring.size then pop(ring) end
      ring:buffer(1):set_f64(offset(ring, ring.count), sample)
      ring.count = ring.count + 1
    end
    module.notify('ring.push', key)
    return ring.count
  end,
}

module.command{
  syntax = 'RING.MEAN key',
  summary = 'Returns the mean of the samples.',
  flags = {'no-writes'},
  callback = function(key)
    local ring, sum = Ring.open(key), 0
    if not ring or ring.count == 0 then return nil end
    for i = 0, ring.count - 1 do sum = sum + ring:buffer(1):f64(offset(ring, i)) end
    return {double = sum / ring.count}
  end,
}

module.command{
  syntax = 'RING.BPOP key timeout:number',
  summary = 'Removes and returns the oldest sample, or waits for one.',
  flags = {'blocking', 'fifo', 'allow-oom'},
  callback = function(key, timeout)
    local ring = Ring.open(key)
    if not ring or ring.count == 0 then return module.block(timeout) end
    return {double = pop(ring)}
  end,
}
