package clients

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A node that was suspended has heard nobody for a while, which says nothing about the others.
func TestSentinelAfterItsOwnPause(t *testing.T) {
	g := evaldGroup(t)
	events, ask := proctest.Dial(t, g.sentinels[1].String()), proctest.Dial(t, g.sentinels[1].String())
	ask.AwaitMatch("slaves=2", "INFO")
	events.Do("PSUBSCRIBE ?sdown")
	g.signal(1, syscall.SIGSTOP)
	time.Sleep(testwait.Workload(2 * time.Second)) // the length of the pause
	g.signal(1, syscall.SIGCONT)
	g.signal(2, syscall.SIGKILL)
	for _, want := range []string{"slave " + g.servers[2].String(), "sentinel "} {
		if e := events.Receive().Elems; e[2].Text != "+sdown" || !strings.HasPrefix(e[3].Text, want) {
			t.Fatalf("got %s %s, want +sdown %s", e[2].Text, e[3].Text, want)
		}
	}
}
