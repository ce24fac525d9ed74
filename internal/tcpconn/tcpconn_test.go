package tcpconn

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

const _ = testtier.SlowPackage

// tests/replication has the tests with lost packets.

// A server that neither reads nor replies for several times the limit is alive all the same.
func TestSlowServerIsNotCut(t *testing.T) {
	const limit = 300 * time.Millisecond
	for name, size := range map[string]int{"idle": 1, "full buffers": 32 << 20} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			c, err := Dial(t.Context(), "tcp", l.Addr().String(), nil, limit)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			server, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(testwait.Workload(6*limit), func() {
				defer server.Close()
				io.CopyN(io.Discard, server, int64(size))
				io.WriteString(server, "done")
			})
			if _, err := c.Write(make([]byte, size)); err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(c); string(got) != "done" || err != nil {
				t.Errorf("reply = %q, %v; want done", got, err)
			}
		})
	}
}
