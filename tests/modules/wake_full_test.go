package modules

import (
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// An expired lease must return to its queue, or workers could not free any memory.
func TestWakeMovesAnEntryAboveMaxmemory(t *testing.T) {
	c := serve(t)
	c.Want("q", "FUNCTION LOAD", `#!lua name=q
		local m = redis.register_module{}
		local T = m.type{name = 'q', wake = function(v) v:map(2):set('a', v:map(1):get('a')) v:map(1):delete('a') end}
		m.command{syntax = 'Q.LEASE key', flags = {'allow-oom'}, callback = function(key)
			local v = T.create(key) v:map(1):set('a', 'job') v:map(1):set('b', 'job') v:wake_at(m.now()) end}
		m.command{syntax = 'Q.READY key', flags = {'no-writes'}, callback = function(key) return T.open(key):map(2):count() end}`)
	c.play("CONFIG SET maxmemory 1000 => OK\nQ.LEASE k => nil")
	proctest.Await(t, "the wake-up", func() bool { return c.Number("wake_calls") > 0 })
	c.Want("1", "Q.READY k")
}
