package resp

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

func TestWriter(t *testing.T) {
	tests := []struct {
		name         string
		write        func(w *Writer)
		resp2, resp3 string
	}{
		{"int", func(w *Writer) { w.Int(-7); w.Int(12) }, ":-7\r\n:12\r\n", ":-7\r\n:12\r\n"},
		{"min", func(w *Writer) { w.Int(math.MinInt64) }, ":-9223372036854775808\r\n", ":-9223372036854775808\r\n"},
		{"bulk", func(w *Writer) { w.Bulk([]byte("ab")); w.BulkString("") }, "$2\r\nab\r\n$0\r\n\r\n", "$2\r\nab\r\n$0\r\n\r\n"},
		{"nil", func(w *Writer) { w.Nil(); w.NilArray() }, "$-1\r\n*-1\r\n", "_\r\n_\r\n"},
		{"error", func(w *Writer) { w.Error("ERR a\r\nb\n\r\n") }, "-ERR a  b\r\n", "-ERR a  b\r\n"},
		{"double", func(w *Writer) { w.Double(0.1); w.Double(math.Inf(-1)) }, "$3\r\n0.1\r\n$4\r\n-inf\r\n", ",0.1\r\n,-inf\r\n"},
		{"bool", func(w *Writer) { w.Bool(true); w.Bool(false) }, ":1\r\n:0\r\n", "#t\r\n#f\r\n"},
		{"big", func(w *Writer) { w.BigNumber("123") }, "$3\r\n123\r\n", "(123\r\n"},
		{"verbatim", func(w *Writer) { w.Verbatim("txt", "hi") }, "$2\r\nhi\r\n", "=6\r\ntxt:hi\r\n"},
		{"containers", func(w *Writer) { w.Array(1); w.Map(1); w.Set(2); w.Push(11) }, "*1\r\n*2\r\n*2\r\n*11\r\n", "*1\r\n%1\r\n~2\r\n>11\r\n"},
		{"deferred", func(w *Writer) {
			a := w.DeferArray()
			m := w.DeferMap()
			w.Int(1)
			w.Int(2)
			w.EndMap(m, 1)
			s := w.DeferSet()
			for range 12 {
				w.Int(3)
			}
			w.EndSet(s, 12)
			w.EndArray(a, 2)
		}, "*2\r\n*2\r\n:1\r\n:2\r\n*12\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n",
			"*2\r\n%1\r\n:1\r\n:2\r\n~12\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n:3\r\n"},
	}
	for _, tt := range tests {
		for proto, want := range map[bool]string{false: tt.resp2, true: tt.resp3} {
			w := &Writer{RESP3: proto}
			if tt.write(w); string(w.Buf) != want {
				t.Errorf("%s, RESP3 %v: %q, want %q", tt.name, proto, w.Buf, want)
			}
		}
	}
}

func TestWriterAllocs(t *testing.T) {
	w := &Writer{Buf: make([]byte, 0, 1<<10)}
	val := []byte("value")
	n := testing.AllocsPerRun(100, func() {
		w.Buf = w.Buf[:0]
		w.Bulk(val)
		w.Status("OK")
		w.Double(3.25)
		m := w.DeferArray()
		w.Int(1)
		w.EndArray(m, 1)
		w.Error("ERR syntax error")
	})
	if n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}

// A client that is closed for its output gets no more of it: a command may name the same large value any number of times.
func TestWriterLeavesOutWhatIsBeyondItsLimit(t *testing.T) {
	w := Writer{Limit: 1000}
	w.Array(1000)
	for range 1000 {
		w.Bulk(make([]byte, 300))
	}
	if len(w.Buf) > 1100 || !w.Refused {
		t.Errorf("%d bytes were written, refused: %v", len(w.Buf), w.Refused)
	}
}

// TestWritersShareBuffers: long replies take the memory that others have left. None is used twice at a time.
func TestWritersShareBuffers(t *testing.T) {
	const size = 100_000
	spare := &Spare{More: 1}
	a, b := Writer{Spare: spare}, Writer{Spare: spare}
	reply := func(c string) string { return fmt.Sprintf("+x\r\n$%d\r\n%s\r\n", size, strings.Repeat(c, size)) }
	write := func(w *Writer, c string) {
		w.Status("x")
		w.Bulk([]byte(strings.Repeat(c, size)))
	}
	for range 3 {
		write(&a, "a")
		write(&b, "b")
		if string(a.Buf) != reply("a") || string(b.Buf) != reply("b") {
			t.Fatal("a reply has changed")
		}
		a.Release()
		b.Release()
		if a.Buf != nil || len(spare.bufs) != 2 {
			t.Fatalf("%d buffers are left to others", len(spare.bufs))
		}
	}
	long := []byte(strings.Repeat("c", size))
	if n := testing.AllocsPerRun(100, func() { a.Bulk(long); a.Release() }); n > 0 {
		t.Errorf("a long reply allocates %v times", n)
	}
}

// A connection releases a long buffer after each batch. The next batch must get it back, however many replies fill it.
func TestLongRepliesReuseTheirBuffer(t *testing.T) {
	cases := []struct{ replies, size int }{{1, 20 << 10}, {30, 1 << 10}, {100, 1 << 10}, {1, 1 << 20}}
	for replies := 600; replies < 5000; replies += 37 { // some end just after the buffer has grown
		cases = append(cases, struct{ replies, size int }{replies, 19})
	}
	for _, c := range cases {
		w, value := Writer{Spare: &Spare{}}, make([]byte, c.size)
		if n := testing.AllocsPerRun(20, func() {
			for range c.replies {
				w.Bulk(value)
			}
			w.Release()
		}); n != 0 {
			t.Errorf("%d replies of %d bytes: %v allocations", c.replies, c.size, n)
		}
	}
}

func TestLineBreaksBecomeSpaces(t *testing.T) {
	w := Writer{RESP3: true}
	w.Status("a\r\n+b")
	w.BigNumber("1\n2")
	w.Error("ERR c\r\n+d\r\n")
	if got, want := string(w.Buf), "+a  +b\r\n(1 2\r\n-ERR c  +d\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
