package server

import (
	"strings"
	"testing"
)

// TestScriptLimitsFollowTheirParameters: CONFIG SET of each alone changes what scripts get.
func TestScriptLimitsFollowTheirParameters(t *testing.T) {
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	for name, value := range map[string]string{
		"busy-reply-threshold": "17", "script-max-runtime": "17", "script-max-memory": "17mb", "lua-max-script-size": "17",
		"script-debug-timeout": "17", "script-rollback": "yes", "script-concurrency": "no", "function-versions": "17",
	} {
		before := s.scripts.Limits
		c.do("CONFIG SET " + name + " " + value)
		if s.scripts.Limits == before {
			t.Errorf("%s has no effect", name)
		}
	}
}

func TestOverlongStringRollsBack(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	got := w.do(`EVAL "redis.call('set', 'w', 1) pcall(string.rep, 'x', 2e9)" 0`)
	if !strings.Contains(got, "script-max-memory") || w.do("EXISTS w") != "0" {
		t.Errorf("%s, and EXISTS w is %s", got, w.do("EXISTS w"))
	}
}
