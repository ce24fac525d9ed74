package rest

import (
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// redirectingNode redirects a command after each of its waits, and then runs it.
type redirectingNode struct {
	Node
	waits []time.Duration
}

func (n *redirectingNode) Dial(context.Context, int) (net.Conn, error) { return nil, nil }

func (n *redirectingNode) Run(_ context.Context, _ Client, _ []byte, out *Buffer) (string, bool) {
	reply := "+OK\r\n"
	if len(n.waits) > 0 {
		time.Sleep(testwait.Workload(n.waits[0]))
		reply, n.waits = ">0\r\n", n.waits[1:]
	}
	out.Write([]byte(reply))
	return "", true
}

func TestOnlyRedirectsWithoutProgressTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run := func(waits []time.Duration) error {
			x := &exchange{g: &Gateway{Options: Options{Node: &redirectingNode{waits: waits}, Memory: new(Budget)}}, ctx: t.Context()}
			x.r, x.replies = new(http.Request), x.newBuffer()
			var list commands
			list.add("BLPOP", "list", "0")
			return x.run(&list)
		}
		if err := run([]time.Duration{0, time.Minute, 0, time.Minute}); err != nil {
			t.Errorf("a blocked command that follows two failovers: %v", err)
		}
		if err := run(make([]time.Duration, 10_000)); err == nil || err.Error() != textNoNode {
			t.Errorf("endless redirects: %v", err)
		}
	})
}
