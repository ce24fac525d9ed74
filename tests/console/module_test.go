package console

import (
	"context"
	"testing"
)

// testModule shows a sketch and a time series, and runs a module's command.
func testModule(t *testing.T, browser context.Context, s *site) {
	s.do(t, "TOPK.RESERVE top 3")
	s.do(t, "TOPK.INCRBY top <b>first 4711")
	s.client.Do("FUNCTION LOAD", "#!lua name=greeter\n"+
		"redis.register_module{}.command{syntax = 'SAY.HI', callback = function() return 'hi' .. 'gh five' end}")
	p := newTab(t, browser)
	p.open(s.url + "#/keys/0/top")
	p.sees("decay", "<b>first", "4711")
	s.client.Do("EVAL",
		"for i = 0, 2000 do redis.call('TS.ADD', 'temp', 1.7e12 + i * 60000, i - 500, 'LABELS', 'room', '<b>a') end", "0")
	p.open(s.url + "#/keys/0/temp")
	p.sees("room <b>a", "-500", "average of 266667 ms")
	p.click("Last hour")
	p.awaits(`document.querySelector('.series path.line').getAttribute('d').split('L').length === 61`)
	p.click("Functions")
	p.sees("greeter")
	p.click("say.hi")
	p.sees("register_module")
	p.click("Run for real")
	p.sees("high five")
}
