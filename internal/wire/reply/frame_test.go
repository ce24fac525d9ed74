package reply

import (
	"bufio"
	"io"
	"strings"
	"testing"
)

const replies = "+OK\r\n:12\r\n$-1\r\n$0\r\n\r\n$5\r\na\r\nbc\r\n*-1\r\n*0\r\n*2\r\n*2\r\n:1\r\n$1\r\nx\r\n-ERR in\r\n-ERR one two\r\n*1\r\n*0\r\n-ERR two\r\n+\r\n"
const replyCount = 12

func TestCounter(t *testing.T) {
	// Cut into pieces of every size, as reads may.
	for size := 1; size <= len(replies); size++ {
		var s Counter
		var kept []byte
		total := 0
		for rest := []byte(replies); len(rest) > 0; {
			n := min(size, len(rest))
			kept = append(kept, rest[:n]...)
			rest = rest[n:]
			used, n, err := s.Feed(kept)
			if err != nil {
				t.Fatal(err)
			}
			total += n
			kept = kept[used:]
		}
		if total != replyCount || len(kept) != 0 || s.Errors != 2 || s.FirstError != "ERR one two" {
			t.Fatalf("pieces of %d: %d replies, %q left, %d errors, first %q", size, total, kept, s.Errors, s.FirstError)
		}
	}
	for _, bad := range []string{"x\r\n", "\r\n", "+OK\n", "$x\r\n", "$-2\r\n", "*\r\n", "$99999999999\r\n", "$1\r\nab\n"} {
		if _, _, err := new(Counter).Feed([]byte(bad)); err == nil {
			t.Errorf("%q is taken", bad)
		}
	}
	ok := []byte("$5\r\nhello\r\n*2\r\n:1\r\n:2\r\n")
	var s Counter
	if n := testing.AllocsPerRun(100, func() { s.Feed(ok) }); n != 0 {
		t.Fatalf("%v allocations a read", n)
	}
}

func TestLimits(t *testing.T) {
	for wire, want := range map[string]error{
		strings.Repeat("*1\r\n", MaxDepth+2):     ErrDepth,
		"$2000000000\r\nab":                      io.ErrUnexpectedEOF,
		"*2\r\n:1\r\n":                           io.ErrUnexpectedEOF,
		"+" + strings.Repeat("x", 9000) + "\r\n": nil,
	} {
		if _, err := Parse([]byte(wire)); err != want {
			t.Errorf("%.20q: got %v, want %v", wire, err, want)
		}
	}
	if _, err := ReadHeader(bufio.NewReader(strings.NewReader(strings.Repeat("+", 9000))), 5000); err != ErrLongLine {
		t.Errorf("long line: %v", err)
	}
}

// FuzzReaders checks that Read and Counter agree on any stream, wherever it is split.
func FuzzReaders(f *testing.F) {
	f.Add([]byte(replies), uint(7))
	f.Add([]byte("|1\r\n+a\r\n-b\r\n-E\r\n%1\r\n_\r\n~1\r\n,1.5\r\n!1\r\nE\r\n>1\r\n=5\r\ntxt:a\r\n"), uint(30))
	f.Fuzz(func(t *testing.T, b []byte, cut uint) {
		values, readErr := Parse(b)
		if readErr == ErrDepth {
			return
		}
		failed := 0
		for _, v := range values {
			if v.Kind == '-' || v.Kind == '!' {
				failed++
			}
		}
		var c Counter
		used, n, err := c.Feed(b[:cut%uint(len(b)+1)])
		if err == nil {
			var more, m int
			more, m, err = c.Feed(b[used:])
			used, n = used+more, n+m
		}
		whole := err == nil && used == len(b) && c.pending == 0
		if n != len(values) || whole != (readErr == nil) || whole && c.Errors != failed {
			t.Fatalf("%q: Counter has %d replies (%+v, %v), Read %d (%v)", b, n, c, err, len(values), readErr)
		}
	})
}
