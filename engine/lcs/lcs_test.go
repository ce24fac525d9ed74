// Tests against replies recorded from redis-server 7.0.15: go test -record writes them anew.

package lcs

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/liveredis"
	"github.com/evald/evald/tests/testutil/transcript"
)

func recordReplies(t *testing.T, w io.Writer) {
	c := liveredis.Start(t)
	r := rand.New(rand.NewPCG(12, 12))
	word := func(letters int) string {
		b := make([]byte, r.IntN(30))
		for i := range b {
			b[i] = byte('a' + r.IntN(letters))
		}
		return string(b)
	}
	for i := range 400 {
		a, b := word(1+i%7), word(1+i%7)
		if i%5 == 0 && len(a) > 4 {
			b = a[2:] + b + a[:3]
		}
		minLen := []int{0, 0, 1, 2, 4, -3}[r.IntN(6)]
		c.Do("MSET", "a", a, "b", b)
		text := c.Do("LCS", "a", "b")
		reply := c.Do("LCS", "a", "b", "IDX", "MINMATCHLEN", minLen, "WITHMATCHLEN").([]any)
		fmt.Fprintf(w, "%q %q %d => %q %v %v\n", a, b, minLen, text, reply[3], reply[1])
	}
}

func TestReplies(t *testing.T) {
	for line, want := range transcript.Read(t, "testdata/replies.txt", recordReplies) {
		w := strings.Fields(line)
		a, err1 := strconv.Unquote(w[0])
		b, err2 := strconv.Unquote(w[1])
		minLen, err3 := strconv.ParseInt(w[2], 10, 64)
		if err1 != nil || err2 != nil || err3 != nil {
			t.Fatalf("bad line %q", line)
		}
		text, matches := Find([]byte(a), []byte(b), minLen)
		got := fmt.Sprintf("%q %d [", text, Length([]byte(a), []byte(b)))
		for i, m := range matches {
			if i > 0 {
				got += " "
			}
			got += fmt.Sprintf("[[%d %d] [%d %d] %d]", m.AStart, m.AEnd, m.BStart, m.BEnd, m.Len())
		}
		if got += "]"; got != want {
			t.Errorf("%s\ngot  %s\nwant %s", line, got, want)
		}
	}
}

func FuzzFind(f *testing.F) {
	f.Add([]byte("ohmytext"), []byte("mynewtext"))
	f.Fuzz(func(t *testing.T, a, b []byte) {
		if len(a)*len(b) > 1<<16 {
			return
		}
		text, matches := Find(a, b, 0)
		if len(text) != Length(a, b) || len(text) != naive(a, b) {
			t.Fatalf("found %d bytes, length %d, naive %d", len(text), Length(a, b), naive(a, b))
		}
		end := len(text)
		for _, m := range matches { // they spell the text from its end
			if string(a[m.AStart:m.AEnd+1]) != string(b[m.BStart:m.BEnd+1]) || !bytes.HasSuffix(text[:end], a[m.AStart:m.AEnd+1]) {
				t.Fatalf("match %+v does not fit %q", m, text)
			}
			end -= m.Len()
		}
		if end != 0 {
			t.Fatalf("%d bytes in no match", end)
		}
	})
}

// naive is the textbook table.
func naive(a, b []byte) int {
	table := make([][]int, len(a)+1)
	table[0] = make([]int, len(b)+1)
	for i := range a {
		table[i+1] = make([]int, len(b)+1)
		for j := range b {
			table[i+1][j+1] = max(table[i][j+1], table[i+1][j])
			if a[i] == b[j] {
				table[i+1][j+1] = table[i][j] + 1
			}
		}
	}
	return table[len(a)][len(b)]
}

// Strings of several words must give the subsequence that a walk through the whole table gives.
func TestAgainstTable(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for round := range 400 {
		a, b, letters := make([]byte, r.IntN(300)), make([]byte, r.IntN(300)), 1<<r.IntN(9)
		for _, s := range [][]byte{a, b} {
			for i := range s {
				s[i] = byte(r.IntN(letters))
			}
		}
		table := new([301][301]int16)
		for i := range a {
			for j := range b {
				if table[i+1][j+1] = max(table[i][j+1], table[i+1][j]); a[i] == b[j] {
					table[i+1][j+1] = table[i][j] + 1
				}
			}
		}
		var want []byte
		var ends [][2]int // of the runs
		for i, j, open := len(a), len(b), false; i > 0 && j > 0; {
			switch was := open; {
			case a[i-1] == b[j-1]:
				want, i, j, open = append(want, a[i-1]), i-1, j-1, true
				if !was {
					ends = append(ends, [2]int{i, j})
				}
			case table[i-1][j] > table[i][j-1]:
				i, open = i-1, false
			default:
				j, open = j-1, false
			}
		}
		slices.Reverse(want)
		got, matches := Find(a, b, 0)
		if !bytes.Equal(got, want) || Length(a, b) != len(want) ||
			!slices.EqualFunc(matches, ends, func(m Match, end [2]int) bool { return end == [2]int{m.AEnd, m.BEnd} }) {
			t.Fatalf("round %d: %x and %x have %x in common, want %x", round, a, b, got, want)
		}
	}
}

func BenchmarkLength(b *testing.B) {
	x, y := bytes.Repeat([]byte("abcde"), 200), bytes.Repeat([]byte("badce"), 200)
	for range b.N {
		Length(x, y)
	}
}
