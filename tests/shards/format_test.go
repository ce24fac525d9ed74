package shards

import (
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestShardThatIsDownHoldsNoFormatBack(t *testing.T) {
	t.Parallel()
	const secret = "cluster-secret=the-secret-of-the-format-test"
	bin := proctest.Build(t)
	first := proctest.StartShards(t, bin, 1, 1, "--set", secret)
	second := proctest.StartShards(t, bin, 1, 1, "--set", secret, "--join", first.Addrs[0])
	for _, s := range []*proctest.Shards{second, first} {
		topoTest{T: t}.stop(s.Nodes[0])
	}
	first.Start(t, 0)
	if err := first.Nodes[0].Ready(testwait.Timeout); err != nil {
		t.Fatal(err)
	}
	c := proctest.DialWhenUp(t, first.Addrs[0])
	c.WantMatch("usable_store_format:14", "INFO persistence")
	c.WantMatch("^1$", "TS.ADD series 1 1")
}
