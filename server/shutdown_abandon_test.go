package server

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

// A shutdown that stops a script drops the open turn. The empty commit that confirms reads has the number of that turn, so it would
// release the replies to the dropped writes.
func TestShutdownAcknowledgesNoDroppedWrite(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) {
		o.Config["cluster-reads"], o.Config["script-concurrency"], o.Config["busy-reply-threshold"] = "quorum", "no", "1"
		o.Config["script-max-runtime"] = "0"
	})
	w := c.dial(0)
	w.until("OK", "SET k old")
	w.pipeline(`SET k new; EVAL "redis.log(redis.LOG_WARNING, 'spinning') while true do end" 0`)
	testwait.For(t, "the script", func() bool { return strings.Contains(c.nodes[0].log.String(), "spinning") })
	if err := c.nodes[0].stop(); err != nil {
		t.Fatal(err)
	}
	answer, _ := w.next()
	c.elect(1)
	next := c.dial(1)
	next.until("OK", "SET other v")
	if got := next.do("GET k"); answer == "OK" && got != `"new"` {
		t.Errorf("SET k new was acknowledged, but the next leader has %s", got)
	}
}
