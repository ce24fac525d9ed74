package server

import (
	"runtime"
	"testing"
	"weak"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestReloadFreesKeyspace: a node that loads its keyspace again must not keep the old one, or it needs twice the memory.
func TestReloadFreesKeyspace(t *testing.T) {
	testtier.Slow(t)
	c := newFakeCluster(t, 3, nil)
	w := c.dial(0)
	w.until("OK", "SET k v")
	w.expect("SUBSCRIBE channel", `["subscribe" "channel" 1]`)
	old := weakKeyspace(c)
	c.hold()
	lost := c.dial(0)
	lost.send("SET k lost")
	lost.silent(c.dial(0))
	c.elect(1)
	c.release()
	c.dial(1).until(`"v"`, "GET k")
	c.agree()
	testwait.For(t, "the old keyspace to be freed", func() bool {
		runtime.GC()
		return old.Value() == nil
	})
}

func weakKeyspace(c *fakeCluster) weak.Pointer[engine.Keyspace] { return weak.Make(c.running(0).ks) }
