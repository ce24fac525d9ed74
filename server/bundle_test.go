package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/testtier"
)

// bundledCalls are calls without arguments of everything in the pattern library, by FCALL and by EVALSHA.
func bundledCalls() (calls []string) {
	for _, lib := range scripts.Libraries() {
		calls = append(calls, "FCALL "+lib.Name+"_version 0")
		for _, f := range lib.Functions {
			calls = append(calls, "FCALL "+f.Name+" 0", "EVALSHA "+f.SHA1+" 0")
		}
	}
	return calls
}

// TestBundledCodeWhileBusy: whether a call may write is asked also while a script runs. Nothing may be loaded into its Lua state then.
func TestBundledCodeWhileBusy(t *testing.T) {
	s := startServer(t, nil)
	busy, other := newWire(t, s.Dial()), newWire(t, s.Dial())
	other.do("CONFIG SET maxmemory 1gb busy-reply-threshold 1 script-concurrency no")
	id := busy.do("CLIENT ID")
	busy.send(`EVAL "while true do end" 0`)
	other.awaitCommand(id, "EVAL")
	for !strings.HasPrefix(other.do("PING"), "-BUSY") {
	}
	for _, call := range bundledCalls() {
		if got := other.do(call); !strings.HasPrefix(got, "-BUSY") {
			t.Errorf("%s: %s, want BUSY", call, got)
		}
	}
	if got := other.do("MULTI"); got != "OK" {
		t.Errorf("MULTI: %s", got)
	}
	for _, call := range bundledCalls() {
		other.do(call)
	}
	other.do("DISCARD")
	if got := other.do("SCRIPT KILL"); got != "OK" {
		t.Errorf("SCRIPT KILL: %s", got)
	}
	if got := busy.read(); !strings.Contains(got, "Script killed by user") {
		t.Errorf("the busy script: %s", got)
	}
	if got := other.do("FCALL lock_acquire 1 mylock token 30000"); !strings.HasPrefix(got, "[1 0 ") {
		t.Errorf("after the busy script: %s", got)
	}
}

// TestBundledCodeHasNoUserLimits: each call is the first that loads its code, under limits that are smaller than that code.
func TestBundledCodeHasNoUserLimits(t *testing.T) {
	testtier.Slow(t)
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	first := func(call string) string {
		s.Do(func() { s.scripts.SetBundle(bundle) })
		answer, _, _ := strings.Cut(c.do(call), " ")
		return answer
	}
	want := map[string]string{}
	for _, call := range bundledCalls() {
		want[call] = first(call)
	}
	for limit, low := range map[string]string{"lua-max-script-size": "1", "script-max-memory": "20000"} {
		old := strings.Trim(strings.Fields(c.do("CONFIG GET " + limit))[1], `"]`)
		c.do(fmt.Sprintf("CONFIG SET %s %s", limit, low))
		for _, call := range bundledCalls() {
			if got := first(call); got != want[call] {
				t.Errorf("%s with %s %s: %s, want %s", call, limit, low, got, want[call])
			}
		}
		if got := c.do(fmt.Sprintf(`EVAL "return ('x'):rep(20000) .. '%s'" 0`, limit)); !strings.HasPrefix(got, "-ERR") {
			t.Errorf("%s does not hold for users' code: %.100s", limit, got)
		}
		c.do(fmt.Sprintf("CONFIG SET %s %s", limit, old))
	}
}
