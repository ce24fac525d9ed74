package server

import (
	"strings"
	"testing"
)

// TestKeysOfMisleadingCalls makes sure that the keys that rights are checked for are those that the command uses, where names and
// passwords look like options or an option stands twice. Redis 7.0.15 allows the first four.
func TestKeysOfMisleadingCalls(t *testing.T) {
	c := newWire(t, startServer(t, nil).Dial())
	c.do("ACL SETUSER ann on nopass +@all ~a* ~s*")
	for _, tt := range []struct{ call, denied string }{
		{`GEORADIUS a1 1 1 1 km STORE a2 STORE key`, "key"},
		{`GEORADIUSBYMEMBER a1 m 1 km STOREDIST a2 STOREDIST key`, "key"},
		{`XREADGROUP COUNT 1 GROUP streams a streams key 0`, "key"},
		{`PFMERGE key`, "key"},
		{`MIGRATE h 1 "" 0 1 KEYS key KEYS a1`, "key"},
		{`GEORADIUS a1 1 1 1 km STORE store STORE key`, "key"},
		{`MIGRATE h 1 "" 0 1 AUTH keys KEYS key`, "key"},
		{`MIGRATE h 1 "" 0 1 AUTH2 keys keys KEYS key`, "key"},
		{`XREADGROUP GROUP g c STREAMS a1 key 0 0`, "key"},
		{`GEORADIUS a1 1 1 1 km STORE store ASC`, ""},
		{`MIGRATE h 1 "" 0 1 AUTH keys KEYS a1`, ""},
		{`XREADGROUP COUNT 1 GROUP streams streams STREAMS a1 0`, ""},
	} {
		want := `"OK"`
		if tt.denied != "" {
			want = `"User ann has no permissions to access the '` + tt.denied + `' key"`
		}
		if got := c.do("ACL DRYRUN ann " + tt.call); strings.Trim(got, `"`) != strings.Trim(want, `"`) {
			t.Errorf("%s: %s, want %s", tt.call, got, want)
		}
	}
}

// TestConditionsNeedTheRightToRead: who may only write a key could guess its value by the conditions of SET and DELEX.
func TestConditionsNeedTheRightToRead(t *testing.T) {
	c := newWire(t, startServer(t, nil).Dial())
	c.do("ACL SETUSER ann on nopass +@all %W~w")
	for call, want := range map[string]string{
		"SET w x":           "OK",
		"SET w x IFEQ y":    `"User ann has no permissions to access the 'w' key"`,
		"SET w x GET":       `"User ann has no permissions to access the 'w' key"`,
		"DELEX w":           "OK",
		"DELEX w IFDNE 123": `"User ann has no permissions to access the 'w' key"`,
	} {
		if got := c.do("ACL DRYRUN ann " + call); got != want {
			t.Errorf("%s: %s, want %s", call, got, want)
		}
	}
}

// TestExplainNeedsTheRightToRun: SCRIPT EXPLAIN runs code, if only for a trial. So who may not run it in earnest may not try it.
func TestExplainNeedsTheRightToRun(t *testing.T) {
	s := startServer(t, nil)
	admin := newWire(t, s.Dial())
	sha := strings.Trim(admin.do(`SCRIPT LOAD "return 1"`), `"`)
	for what, right := range map[string]string{`"return 1"`: "eval", sha: "evalsha", "lock_acquire": "fcall", `"#!lua function=lock_acquire"`: "fcall"} {
		for rule, allowed := range map[string]bool{"-@all +script +hello +auth +" + right: true, "+@all -" + right: false} {
			admin.expect("ACL SETUSER ann reset on nopass ~* "+rule, "OK")
			c := newWire(t, s.Dial())
			c.expect("AUTH ann x", "OK")
			if got := c.do("SCRIPT EXPLAIN " + what + " 1 k"); strings.HasPrefix(got, "-NOPERM") == allowed {
				t.Errorf("%s with %s: %s", what, rule, got)
			}
		}
	}
}
