package remote

import (
	"bufio"
	"bytes"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

func FuzzFraming(f *testing.F) {
	for _, seed := range []string{"*2\r\n$1\r\na\r\n$0\r\n\r\n", "*3\r\n$-1\r\n*-1\r\n%1\r\n+a\r\n:1\r\n", "*1\r\n$9\r\na", "-MOVED 1 :\r\n"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		cutRequest(nil, b)
		ParseRedirect("", string(b))
		args, rest := cutRequest(nil, append(respclient.AppendCommand(nil, "GET", string(b)), b...))
		if len(args) != 2 || !bytes.Equal(args[1], b) || !bytes.Equal(rest, b) {
			t.Errorf("request: %q and %q", args, rest)
		}
		if list, err := reply.Parse(b); err == nil && len(list) == 1 && !bytes.Contains(b, []byte("|")) { // no attributes
			if got, err := appendReply(nil, bufio.NewReader(bytes.NewReader(bytes.Repeat(b, 2)))); err != nil || !bytes.Equal(got, b) {
				t.Errorf("reply: %q, %v", got, err)
			}
		}
	})
}
