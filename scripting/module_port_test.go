package scripting

import (
	"bytes"
	"os"
	"strings"
	"testing"
)

func newPortWorld(t testing.TB) *world {
	source, err := os.ReadFile("../examples/modules/tairstring.lua")
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.do("FUNCTION", "LOAD", string(source))
	w.do("EXSET", "k", "1000000")
	return w
}

// These use named options, fields of each type and the TTL.
var portCalls = []string{"EXGET k", "EXSET k 1000001", "EXSET k 1000002 XX EX 100 FLAGS 7", "EXINCRBY k 1", "EXGAE k EX 100"}

func portCall(t testing.TB, line string) func() {
	w, args := newPortWorld(t), bytes.Fields([]byte(line))
	return func() {
		w.out.Buf = w.out.Buf[:0]
		if w.run(args); w.out.Buf[0] == '-' {
			t.Fatalf("%s: %s", line, w.out.Buf)
		}
	}
}

func TestPortCallsDoNotAllocate(t *testing.T) {
	for _, line := range portCalls {
		if n := hotAllocations(portCall(t, line)); n > 0 {
			t.Errorf("%s: %v allocations", line, n)
		}
	}
}

func BenchmarkPortCall(b *testing.B) {
	for _, line := range portCalls {
		b.Run(line, func(b *testing.B) {
			call := portCall(b, line)
			for b.Loop() {
				call()
			}
		})
	}
}

// The C module replicates versions and times that have overflowed, which it refuses from a client.
func TestPortAcceptsItsPrimary(t *testing.T) {
	w := newPortWorld(t)
	w.ks.Replaying = true
	for _, c := range [][2]string{
		{"EXSET k v ABS -9223372036854775808 PXAT 5 FLAGS 4294967295", "+OK\r\n"},
		{"EXGET k WITHFLAGS", "*3\r\n$1\r\nv\r\n:-9223372036854775808\r\n:4294967295\r\n"},
		{"PEXPIRETIME k", ":5\r\n"},
		{"EXSET k v ABS 0 PXAT -9223370000000000000", "+OK\r\n"},
		{"EXGAE k EX 9223372036854775807", "*3\r\n$1\r\nv\r\n:0\r\n:4294967295\r\n"},
	} {
		if got := w.do(strings.Fields(c[0])...); got != c[1] {
			t.Errorf("%s = %q, want %q", c[0], got, c[1])
		}
	}
}
