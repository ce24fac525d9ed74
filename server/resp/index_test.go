package resp

import (
	"fmt"
	"strings"
	"testing"
)

// transcript feeds two reads to a reader, and returns its commands and its error. room is the space for the index of each read.
func transcript(input []byte, cut, room int) string {
	var out strings.Builder
	r := Reader{MaxBulk: 1 << 10}
	for _, read := range [][]byte{input[:cut], input[cut:]} {
		both := AppendIndex(append(make([]byte, 0, len(read)+2*room), read...))
		r.FeedIndexed(both[:len(read)], both[len(read):min(len(both), len(read)+room)])
		for {
			r.PeekKeys(make([][]byte, 0, 4))
			args, err := r.Next()
			if err != nil {
				return out.String() + err.Error()
			}
			if args == nil {
				break
			}
			fmt.Fprintf(&out, "%q %q\n", args, r.Rest())
		}
		r.Keep()
	}
	return out.String()
}

const indexedCall = "*5\r\n$5\r\nFCALL\r\n$1\r\nf\r\n$1\r\n1\r\n$3\r\nkey\r\n$0\r\n\r\n"

// An index changes no result, wherever the reads are cut: a value may look like a command.
func FuzzIndex(f *testing.F) {
	for _, input := range []string{
		indexedCall + "PING\r\n" + indexedCall, indexedCall + "*0\r\n*1\r\n$01\r\nx\r\n", "*1\r\n$2000\r\n" + strings.Repeat("x", 2002),
		fmt.Sprintf("*1\r\n$%d\r\n%s\r\n%[2]s", len(indexedCall), indexedCall), "*3\r\n$2\r\nev\r\n$0\r\n\r\n$0\r\n\r\n",
	} {
		f.Add([]byte(input), uint8(30))
	}
	f.Fuzz(func(t *testing.T, input []byte, room uint8) {
		for cut := range min(len(input), 100) + 1 {
			if got, want := transcript(input, cut, int(room)), transcript(input, cut, 0); got != want {
				t.Fatalf("cut at %d, with an index:\n%s\nwithout:\n%s", cut, got, want)
			}
		}
	})
}

func TestIndexReplacesParsing(t *testing.T) {
	both := AppendIndex(append(make([]byte, 0, 200), indexedCall...))
	both[0], both[4] = '!', '!' // a parser would stop here
	r := Reader{MaxBulk: 1 << 10}
	r.FeedIndexed(both[:len(indexedCall)], both[len(indexedCall):])
	keys, _ := r.PeekKeys(make([][]byte, 0, 4))
	args, err := r.Next()
	if got, want := fmt.Sprintf("%s %q %v", keys, args, err), `[key] ["FCALL" "f" "1" "key" ""] <nil>`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
