package server

import (
	"fmt"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestRESTAbandonsTheDialOfAFormerLeader(t *testing.T) {
	for _, successor := range []int{1, 2} {
		t.Run(fmt.Sprint("node ", successor), func(t *testing.T) {
			var nodes []restClient
			cluster := newFakeCluster(t, 3, func(o *Options) {
				o.Config["rest-port"], o.Config["rest-max-requests"] = proctest.FreePort(t), fewRequests
				nodes = append(nodes, newRESTClient(t, o.Config["rest-port"]))
			})
			cluster.dial(0).expect("ACL SETUSER app on >pw ~* &* +@all", "OK")
			cluster.dial(2).untilContains("app", "ACL USERS", 1)
			c, former := nodes[2], cluster.nodes[0]
			c.starts("/incr/a", "", `200 {"result":1}`)
			silent := make(chan struct{})
			defer close(silent)
			cluster.change(func() { former.silent = silent })
			replied := make(chan string, 1)
			go func() { replied <- c.post("/incr/a", "") }()
			testwait.For(t, "a dial", func() bool { return former.dialsWaiting.Load() > 0 })
			cluster.elect(successor)
			testwait.For(t, "the reply", func() bool { return len(replied) > 0 })
			if got, want := <-replied, `200 {"result":2}`; got != want {
				t.Errorf("INCR = %q, want %q", got, want)
			}
		})
	}
}
