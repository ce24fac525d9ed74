package server

import (
	"slices"
	"strings"
	"testing"
)

// Each write stays uncommitted. Exactly the commands that use it must wait.
func TestPendingRowHoldsOnlyItsUsers(t *testing.T) {
	const (
		one, two = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "7f923f79fe76194c868d7e1d0820de36700eb649" // of "return 1" and "return 2"
		library  = "FUNCTION LOAD \"#!lua name=lib\\nredis.register_function('f', function() return 1 end)\""
	)
	never := []string{"PING", "HELLO 2", "ROLE", "CLIENT LIST", "INFO everything", "MEMORY STATS", "SLOWLOG GET", "LATENCY DOCTOR",
		"SCRIPT STATS", "FUNCTION STATS", "ACL LOG", "ACL WHOAMI", "COMMAND DOCS get", "CONFIG GET loglevel", "AUTH ann pw", "ACL GETUSER ann"}
	data := []string{"GET other", "HGET other f", "EXISTS other"}
	lua := []string{"EVALSHA " + two + " 0", "SCRIPT EXISTS " + two, "EVAL 'return 3' 0", "FUNCTION LIST", "DUMP other", "NO.SUCH"}
	usesOne := []string{"EVALSHA " + one + " 0", "EVALSHA " + strings.ToUpper(one) + " 0", "SCRIPT EXISTS " + one, "SCRIPT LIST",
		"SCRIPT SHOW " + one}
	usesBob := []string{"AUTH bob pw", "AUTH bob wrong", "HELLO 2 AUTH bob pw", "ACL GETUSER bob", "ACL LIST", "ACL USERS"}
	usesLimit := []string{"CONFIG GET maxmemory", "CONFIG GET max*"}
	all := slices.Concat(never, data, lua, usesOne, usesBob, usesLimit)
	for write, held := range map[string][]string{
		"SET k v":                  nil,
		"SCRIPT LOAD 'return 1'":   usesOne,
		"SCRIPT FLUSH":             slices.Concat(lua[:2], usesOne[3:]),
		library:                    slices.Concat(lua, usesOne),
		"FT.CREATE i SCHEMA f TAG": slices.Concat(lua, usesOne),
		"ACL SETUSER bob on >pw":   slices.Concat(lua, usesOne, usesBob),
		"CONFIG SET maxmemory 1gb; CONFIG REWRITE": slices.Concat(lua, usesOne, usesLimit, data),
	} {
		probeGate(t, func(p gateProbe, writer *conn) {
			p.must(writer, "ACL SETUSER ann on >pw +@all; SCRIPT LOAD 'return 2'")
			p.sync()
			p.must(writer, write)
			for _, line := range all {
				if text, turn := p.do(p.client(), line); slices.Contains(held, line) {
					p.wantHeld(line+" after "+write, text, turn)
				} else if turn != 0 {
					t.Errorf("%s waits for %s, want a reply at once", line, write)
				}
			}
		})
	}
}

// These find nothing to change, because a write that is not committed has done that.
func TestRepeatedSettingWaits(t *testing.T) {
	for _, c := range [][3]string{
		{"PING", "SCRIPT LOAD 'return 1'", "SCRIPT LOAD 'return 1'"},
		{"SCRIPT LOAD 'return 1'", "SCRIPT FLUSH", "SCRIPT FLUSH"},
		{"CONFIG SET maxmemory 1gb; CONFIG REWRITE", "CONFIG SET maxmemory 0; CONFIG REWRITE", "CONFIG REWRITE"},
		{"PING", "CONFIG SET requirepass pw; CONFIG REWRITE", "AUTH pw"},
		{"PING", "ACL SETUSER default -get", "INFO"},
	} {
		probeGate(t, func(p gateProbe, writer *conn) {
			p.must(writer, c[0])
			p.sync()
			p.must(writer, c[1])
			text, turn := p.do(p.client(), c[2])
			p.wantHeld(c[2]+" after "+c[1], text, turn)
		})
	}
}
