package server

import (
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
)

// A closed gate stays overdue until the key open exists.
const gateModule = `#!lua name=gate
local module = redis.register_module{}
local Gate = module.type{name = 'gate', fields = {'closed'}, wake = function(gate)
	if redis.call('EXISTS', 'open') == 0 then gate:wake_at(1) else gate.closed = 0 end
end}
module.command{syntax = 'GATE.CLOSE key', callback = function(key)
	local gate = Gate.create(key)
	gate.closed = 1
	gate:wake_at(1)
	return module.OK
end}
module.command{syntax = 'GATE.PASS key', callback = function(key) Gate.open(key) return redis.call('INCR', 'a') end}
module.command{syntax = 'GATE.CLOSED key', flags = {'no-writes'}, callback = function(key) return Gate.open(key).closed end}`

func (w *wire) expectArgs(want string, args ...string) {
	w.t.Helper()
	w.sendRaw(string(respclient.AppendCommand(nil, args...)))
	if got := w.read(); got != want {
		w.t.Fatalf("%s: got %s, want %s", args[0], got, want)
	}
}

func TestFollowerWaitsForWake(t *testing.T) {
	group := newFakeCluster(t, 2, func(o *Options) {
		o.Config["busy-reply-threshold"], o.Config["cluster-election-timeout"] = "600000", "60000"
	})
	leader, reader, follower := group.dial(0), group.dial(1), group.running(1)
	leader.until("OK", "SET a 0")
	leader.expectArgs(`"gate"`, "FUNCTION", "LOAD", gateModule)
	leader.expect("GATE.CLOSE gate", "OK")
	reader.until("OK", "READONLY")
	reader.until("1", "EXISTS gate")

	follower.Do(func() { follower.scripts.Limits.BusyAfter = 1 })
	if got := reader.do("GATE.CLOSED gate"); !strings.HasPrefix(got, "-BUSY the deadline") {
		t.Errorf("after busy-reply-threshold the reply is %s, want BUSY", got)
	}
	follower.Do(func() { follower.scripts.Limits.BusyAfter = 0 })
	reader.send("GATE.CLOSED gate")
	follower.await(t, "the wait", func() bool { return len(follower.valueWaits.waiting) == 1 })
	leader.expect("SET open 1", "OK")
	if got := reader.read(); got != "0" {
		t.Errorf("the follower shows closed = %s, want the result of wake", got)
	}
}
