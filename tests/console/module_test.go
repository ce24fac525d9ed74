package console

import (
	"context"
	"testing"
)

// testModule shows a sketch, and runs a module's command.
func testModule(t *testing.T, browser context.Context, s *site) {
	s.do(t, "TOPK.RESERVE top 3")
	s.do(t, "TOPK.INCRBY top <b>first 4711")
	if _, err := s.client.Do("FUNCTION", "LOAD", "#!lua name=greeter\n"+
		"redis.register_module{}.command{syntax = 'SAY.HI', callback = function() return 'hi' .. 'gh five' end}"); err != nil {
		t.Fatal(err)
	}
	p := newTab(t, browser)
	p.open(s.url + "#/keys/0/top")
	p.sees("decay", "<b>first", "4711")
	p.click("Functions")
	p.sees("greeter")
	p.click("say.hi")
	p.sees("register_module")
	p.click("Run for real")
	p.sees("high five")
}
