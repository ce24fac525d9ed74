package proctest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// A Node is a single server that belongs to a test. It keeps its address and directory through restarts.
type Node struct {
	*Process
	Dir          string
	StartTimeout time.Duration // how long Restart waits for an answer; a test with a large store raises it

	tb   testing.TB
	bin  string
	args []string
}

// StartNode runs `evald serve` with these arguments, and returns when it answers. Without --dir it gets a new directory. The node is
// killed when the test ends. A panic in its log fails the test, and a failed test prints the end of the log.
func StartNode(tb testing.TB, bin string, args ...string) *Node {
	tb.Helper()
	return StartNodeAt(tb, bin, FreeAddr(tb), args...)
}

// StartNodeAt is StartNode with an address of the caller's choice.
func StartNodeAt(tb testing.TB, bin, addr string, args ...string) *Node {
	tb.Helper()
	n := &Node{StartTimeout: testwait.Timeout, tb: tb, bin: bin, args: slices.Clone(args)}
	if i := slices.Index(args, "--dir"); i >= 0 {
		n.Dir = args[i+1]
	} else {
		n.Dir = tb.TempDir()
		n.args = append(n.args, "--dir", n.Dir)
	}
	n.start(addr, nil)
	return n
}

// Restart kills the server as kill -9 does, if it still runs, and starts it again. more are arguments for this start only.
func (n *Node) Restart(more ...string) {
	n.tb.Helper()
	n.Kill()
	n.start(n.Addr, more)
}

func (n *Node) start(addr string, more []string) {
	n.tb.Helper()
	p, err := RunAt(n.bin, addr, slices.Concat(n.args, more)...)
	if err != nil {
		n.tb.Fatal(err)
	}
	n.Process = p
	n.tb.Cleanup(func() {
		p.Kill()
		if log := p.Log(); strings.Contains(log, "panic") {
			n.tb.Errorf("evald at %s:\n%s", addr, log)
		} else if n.tb.Failed() && p == n.Process {
			n.tb.Logf("evald at %s:\n%s", addr, log[max(0, len(log)-3000):])
		}
	})
	if err := p.Ready(n.StartTimeout); err != nil {
		n.tb.Fatal(err)
	}
}

// Dial opens a new connection.
func (n *Node) Dial() *Conn { return Dial(n.tb, n.Addr) }
