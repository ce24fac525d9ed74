package server

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestKillByID(t *testing.T) {
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	start := func() (*slowScript, int64) {
		slow := startSlow(t, s, "redis.call('SET', 'mine', 1)", "return 1")
		f, _ := s.Figures()
		if len(f.Running) != 1 || !f.Running[0].Wrote || f.Running[0].User != "default" || f.Turn < f.Running[0].OwnNanos {
			t.Fatalf("running: %+v in an iteration of %d ns, want one script that has written", f.Running, f.Turn)
		}
		return slow, f.Running[0].ID
	}
	first, old := start()
	if got := c.do(fmt.Sprint("SCRIPT KILL ID ", old)); !strings.HasPrefix(got, "-UNKILLABLE") {
		t.Errorf("KILL without FORCE = %s, want UNKILLABLE", got)
	}
	c.expect(fmt.Sprint("SCRIPT KILL FORCE ID ", old), "OK")
	first.read()
	second, _ := start()
	c.expect(fmt.Sprint("SCRIPT KILL FORCE ID ", old), "-NOTBUSY That run has ended.")
	c.expect("FUNCTION KILL ID x", "-ERR value is not an integer or out of range")
	if got := second.end(); got != "1" {
		t.Errorf("the later call replies %s, want 1", got)
	}
}

func TestClientOfARunningScriptIsNotIdle(t *testing.T) {
	s := startServer(t, nil)
	slow := startSlow(t, s, "", "return 1")
	s.Do(func() {
		for _, c := range s.clients.all {
			c.active -= time.Minute.Milliseconds()
		}
	})
	if got := newWire(t, s.Dial()).do("CLIENT LIST IDLE 30"); strings.Contains(got, "cmd=eval") || !strings.Contains(got,
		"cmd=function|stats") {
		t.Errorf("the idle clients are %s, want all but the script's", got)
	}
	slow.end()
}

func TestScriptMemoryCountsWhileItRuns(t *testing.T) {
	s := startServer(t, nil)
	share := func() int64 {
		f, _ := s.Figures()
		for _, m := range f.Memory {
			if m.Name == "scripts" {
				return m.Bytes
			}
		}
		return -1
	}
	slow := startSlow(t, s, "local big = string.rep('x', 1e5)", "return #big")
	if got := share(); got < 1e5 {
		t.Errorf("the running script has %d bytes, want 100,000 or more", got)
	}
	slow.end()
	if got := share(); got != 0 {
		t.Errorf("scripts have %d bytes while none runs", got)
	}
}
