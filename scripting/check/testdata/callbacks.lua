#!lua name=c
local function note(e)
  redis.call('RPUSH', 'log', e.key, e.args[1])
end
local later = redis.register_timer{name = 'a', callback = note} --> redis: register_timer
redis.register_trigger{name = 'b', prefix = '', --> redis: register_trigger
  on = {'create', 'expired'}, --> undefined: 'on' has no 'expired'
  retries = 1, --> undefined: has no 'retries'
  callback = function(e)
    later.after(e.key, 1, e:old('f'))
    later.stop(e.key) --> undefined: a timer has no 'stop'
    e:changes() --> undefined: the event has no 'changes'
    return e.args --> nil-field: the event has no 'args'
  end}
redis.register_cron{name = 'c', callback = note, --> redis: register_cron
  schedule = '0 24 * * *'} --> arguments: invalid schedule
