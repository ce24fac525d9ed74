package monitorlog

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestStream(t *testing.T) {
	s := open(t, strings.ReplaceAll(`OK
1.0 [0 a:1] "evalsha" "SHA" "0"
1.0 [2 b:1] "multi"
1.0 [0 a:1] "eval" "return 1" "0"
1.0 [0 lua] "get" "k"
1.0 [2 b:1] "incr" "n"
1.0 [2 b:1] "evalsha" "SHA@id" "0"
1.0 [2 b:1] "exec"
1.0 [2 c:1] "evalsha" "SHA@id@1700000000000" "0"
1.0 [0 c:1] "evalsha" "unknown" "0"
1.0 [0 c:1] "ge`, "SHA", sha1Of("return 1")))
	got := ""
	unit, err := s.Next()
	for ; err == nil; unit, err = s.Next() {
		for _, r := range unit {
			got += fmt.Sprintf("%d/%d %q %v ", r.Line, r.DB, r.Script.Source, r.Touched)
		}
		got += "| "
	}
	if want := `4/0 "return 1" [{0 k}] | 6/2 "" [] 7/2 "return 1" [] | 10/0 "" [] | `; got != want || err != io.EOF {
		t.Errorf("got %s, %v, want %s", got, err, want)
	}
}

func TestStreamCutsTheCallIDOfACommand(t *testing.T) {
	s, got := open(t, `1.0 [0 a:1] "INCR@a" "n"
1.0 [0 b:1] "incr@a@7" "n"
1.0 [0 b:1] "incr@b" "n"`), ""
	for unit, err := s.Next(); err == nil; unit, err = s.Next() {
		got += fmt.Sprint(unit[0].Line, unit[0].Args)
	}
	if want := "1 [INCR n]3 [incr n]"; got != want || s.Skipped[repeatedID] != 1 {
		t.Errorf("got %s and skipped %v, want %s and one retry", got, s.Skipped, want)
	}
}

func TestStreamReadsAheadLittle(t *testing.T) {
	s := open(t, strings.Repeat("1.0 [0 a:1] \"get\" \"k\"\n", 3*lookahead))
	if _, err := s.Next(); err != nil || s.line > lookahead {
		t.Errorf("read %d lines for the first unit: %v", s.line, err)
	}
}

func TestPreemptedScriptKeepsItsCommands(t *testing.T) {
	s, got := open(t, `1.0 [0 a:1] "fcall" "slow" "0"
1.0 [0 lua] "incr" "a"
1.0 [0 b:1] "fcall" "fast" "0"
1.0 [0 lua] "get" "b"
1.0 [0 lua] "resume" "a:1"
1.0 [0 lua] "del" "a"`), ""
	for unit, err := s.Next(); err == nil; unit, err = s.Next() {
		got += fmt.Sprint(unit[0].Issued.Names)
	}
	if want := "[incr del][get]"; got != want {
		t.Errorf("commands = %s, want %s", got, want)
	}
}

// A replay that sent them would make each write of the module twice.
func TestCallsOfCModulesAreSkipped(t *testing.T) {
	s := open(t, "1.0 [0 ] \"INCR\" \"n\"\n1.0 [0 ?:0] \"INCR\" \"n\"\n1.0 [0 a:1] \"UP\" \"n\"\n")
	if unit, err := s.Next(); err != nil || unit[0].Name() != "up" || s.Skipped[byModule] != 2 {
		t.Errorf("got %v, %v, and skipped %v", unit, err, s.Skipped)
	}
}
