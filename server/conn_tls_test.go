package server

import (
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/certtest"
)

// Many connections are ready at once, so their records are read, decrypted in place and sent in batches. Each client reads only
// after it has sent everything, so its socket fills up.
func TestTLSBatches(t *testing.T) {
	a := certtest.New(t)
	_, addr := startTLS(t, a, nil)
	var clients sync.WaitGroup
	for i := range 24 {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		nc.SetDeadline(time.Now().Add(time.Minute))
		config := a.Client("client")
		config.DynamicRecordSizingDisabled = true
		conn, rng := tls.Client(pieces{nc, 5000 + 700*i}, config), rand.New(rand.NewPCG(uint64(i), 0))
		clients.Go(func() {
			var want strings.Builder
			for n := range 400 {
				text := strings.Repeat(fmt.Sprint(i, n, ""), 1+rng.IntN(10<<(i%10)))
				bulk := fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
				want.WriteString(bulk)
				io.WriteString(conn, "*2\r\n$4\r\nECHO\r\n"+bulk)
			}
			got := make([]byte, want.Len())
			if _, err := io.ReadFull(conn, got); err != nil || string(got) != want.String() {
				t.Errorf("client %d: the replies differ from what it sent; error: %v", i, err)
			}
		})
	}
	clients.Wait()
}
