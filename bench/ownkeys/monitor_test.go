package ownkeys

import "testing"

func TestCallsOfCModulesBelongToTheirCaller(t *testing.T) {
	m := &monitor{token: "token:", own: map[string]bool{"own:1": true}, foreign: map[string]bool{},
		writes: func(args []string) ([]string, bool) { return args[1:], args[0] != "PING" }}
	for _, line := range []string{`[0 ] "INCR" "mine"`, `[0 own:1] "UP"`, `[0 ?:0] "INCR" "theirs"`, `[0 other:1] "UP"`,
		`[0 ] "INCR" "of a timer"`, `[0 other:1] "PING"`} {
		if !m.observe("+1.0 " + line) {
			t.Fatalf("%s was not understood", line)
		}
	}
	if m.writtenByOthers("mine") || m.writtenByOthers("of a timer") || !m.writtenByOthers("theirs") {
		t.Errorf("the keys of others are %v", m.foreign)
	}
}
