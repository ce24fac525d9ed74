package scripting

import (
	"os"
	"slices"
	"strconv"
	"testing"
)

// TestListsWithHoles in tests/diff shows that Redis 8.8 passes the same script.
func TestLengthAfterHoles(t *testing.T) {
	w := newWorld(t)
	if got := w.do("EVAL", "local t = redis.call('MGET', 'a', 'b', 'c') t[2] = nil return #t", "0"); got != ":1\r\n" {
		t.Errorf("length of MGET's reply without its second element = %q, want 1", got)
	}
	source, err := os.ReadFile("testdata/holes.lua")
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 12, 17, 33, 65, 100, 129} {
		for hole := 1; hole <= n; hole += 1 + hole/16*7 {
			call := slices.Concat([]string{"EVAL", string(source) + "return holes(KEYS, ARGV)", strconv.Itoa(n)},
				slices.Repeat([]string{strconv.Itoa(hole)}, 2*n))
			if got := w.do(call...); got != "$4\r\nsame\r\n" {
				t.Fatal(got)
			}
		}
	}
}

func TestListRepliesAllocateAlike(t *testing.T) {
	w := newWorld(t)
	call := [][]byte{[]byte("EVAL"), []byte("return #redis.call('LRANGE', 'list', 0, -1)"), []byte("0")}
	var first float64
	for n := 1; n <= 128; n++ {
		w.do("RPUSH", "list", "element")
		got := testing.AllocsPerRun(20, func() { w.out.Buf = w.out.Buf[:0]; w.run(call) })
		if n == 1 {
			first = got
		} else if got > first {
			t.Fatalf("a reply of %d elements takes %v allocations, want %v as for one", n, got, first)
		}
	}
}
