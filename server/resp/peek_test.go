package resp

import (
	"fmt"
	"strings"
	"testing"
)

const peeked = "*2\r\n$3\r\nGET\r\n$1\r\na\r\n*1\r\n$4\r\nPING\r\n*4\r\n$5\r\nfcall\r\n$1\r\nf\r\n$1\r\n1\r\n$1\r\nb\r\n"

func peek(in string) [][]byte {
	r := &Reader{MaxBulk: DefaultMaxBulk}
	r.Feed([]byte(in))
	keys, _ := r.PeekKeys(make([][]byte, 0, 4))
	return keys
}

func TestPeekKeys(t *testing.T) {
	for in, want := range map[string]string{
		peeked: `["a" "b"]`, peeked[:len(peeked)-1]: `["a"]`, peeked + peeked: `["a" "b" "a"]`, "GET a\r\n": `[]`,
		"*6\r\n$4\r\nEVAL\r\n$1\r\nf\r\n$1\r\n3\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n": `["a" "b"]`,
		"*4\r\n$4\r\nEVAL\r\n$1\r\nf\r\n$1\r\n0\r\n$1\r\na\r\n":                       `[]`,
	} {
		if got := fmt.Sprintf("%q", peek(in)); got != want {
			t.Errorf("%q: %s, want %s", in, got, want)
		}
	}
}

func FuzzPeekKeys(f *testing.F) {
	for i := range peeked {
		f.Add(peeked[:i])
	}
	f.Add("*1\r\n$0\r\n\r\n*-1\r\n*99999\r\n")
	f.Fuzz(func(t *testing.T, in string) {
		for _, key := range peek(in) {
			if !strings.Contains(in, string(key)) {
				t.Errorf("%q is not in the input", key)
			}
		}
	})
}
