package beside

import "github.com/evald/evald/internal/wire/respclient"

// mirror keeps the type and text of each key in another database. It also reads the cell, so that it conflicts with
// preempted scripts where its cause does not.
const mirror = `#!lua name=mirror
local function state(kind, value) return kind == 'string' and value or kind end
redis.register_trigger{name = 'mirror', prefix = '', callback = function(e)
  redis.call('EXISTS', 'm')
  redis.call('SELECT', 1)
  local last = redis.call('SET', e.key, state(e.type, e:new()), 'GET')
  assert(state(e.old_type, e:old()) == (last or 'none'), 'the old value is not the previous new one')
end}`

func (l *lab) watchEveryKey(c *respclient.Client) {
	for _, args := range [][]string{{"CONFIG", "SET", "trigger-max-runtime", "60000"}, {"FUNCTION", "LOAD", "REPLACE", mirror}} {
		if _, err := c.Do(args...); err != nil {
			l.t.Fatal(err)
		}
	}
}

// checkTrigger is needed because the model accepts any script that fails.
func (l *lab) checkTrigger() {
	v, err := l.client(*clients).Do("TRIGGER", "LIST")
	if err != nil || respclient.Fields(v.Array()[0])["errors"].Integer() != 0 {
		l.t.Fatalf("%v, %v", v, err)
	}
}
