-- One script for a whole API. Every run defines all its classes, and then calls a few methods. The benchmark adds 90 unused methods.
local Job, Line, api = {prefix = 'job:'}, {prefix = 'line:'}, {}
Job.__index, Line.__index = Job, Line
--[[METHODS]]

local function options(...)
  local named = {}
  for i = 1, select('#', ...), 2 do
    local name, value = select(i, ...)
    named[name] = value
  end
  return named
end

function Job.open(id) return setmetatable({id = id, key = Job.prefix .. id}, Job) end

function Job:record(now, what)
  redis.call('RPUSH', self.key .. ':log', cjson.encode({at = now, what = what}))
  redis.call('XADD', KEYS[1], 'MAXLEN', '~', 1000, '*', 'job', self.id, 'what', what)
end

function Job:describe()
  local fields, job = redis.call('HGETALL', self.key), {log = {}}
  for i = 1, #fields, 2 do job[fields[i]] = fields[i + 1] end
  for i, entry in ipairs(redis.call('LRANGE', self.key .. ':log', 0, -1)) do job.log[i] = cjson.decode(entry) end
  job.settings = cmsgpack.unpack(job.settings)
  return job
end

function Line.open(name)
  local line = setmetatable({}, Line)
  for _, state in ipairs({'ready', 'running', 'delayed', 'failed'}) do
    local key = Line.prefix .. name .. ':' .. state
    line[state] = {
      add = function(score, id) return redis.call('ZADD', key, score, id) end,
      remove = function(id) return redis.call('ZREM', key, id) end,
      first = function(limit) return redis.call('ZRANGEBYSCORE', key, '-inf', limit, 'LIMIT', 0, 1)[1] end,
    }
  end
  return line
end

function api.add(line, payload, now, id, ...)
  local job, named = Job.open(id), options(...)
  redis.call('HSET', job.key, 'payload', payload, 'state', 'ready', 'tries', named.tries, 'settings', cmsgpack.pack(named))
  job:record(now, 'added')
  return line.ready.add(now, id)
end

function api.take(line, _, now)
  local job = Job.open(line.delayed.first(now) or line.ready.first('+inf'))
  line.ready.remove(job.id)
  line.running.add(now + 30000, job.id)
  redis.call('HSET', job.key, 'state', 'running')
  redis.call('HINCRBY', job.key, 'tries', -1)
  job:record(now, 'taken')
  return cjson.encode(job:describe())
end

function api.finish(line, _, now, id)
  local job = Job.open(id)
  assert(line.running.remove(id) == 1, 'not running')
  job:record(now, 'finished')
  return redis.call('DEL', job.key, job.key .. ':log')
end

return api[ARGV[1]](Line.open('mail'), unpack(ARGV, 2))
