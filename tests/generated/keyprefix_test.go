package generated

import (
	"net"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestKeyPrefixOfIoredis(t *testing.T) {
	t.Parallel()
	buildTS(t)
	c := proctest.StartCluster(t, proctest.Build(t), 1, "--set", "sentinel-port=-1")
	_, port, _ := net.SplitHostPort(c.Addrs[c.Leader(t)])
	const kinds = 5
	run(t, kinds, "node", "keyprefix.mjs", port)
}
