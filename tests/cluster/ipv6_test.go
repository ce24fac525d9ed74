package cluster

import (
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// evald cluster status prints IPv6 addresses without brackets, as Redis does. Every subcommand takes them back.
func TestAddressesFromStatusOnIPv6(t *testing.T) {
	t.Parallel()
	probe, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("needs IPv6 on the loopback interface")
	}
	probe.Close()
	bin := proctest.Build(t)
	c := proctest.NewCluster(t, bin, 3)
	var printed []string
	for i, addr := range c.Addrs {
		c.Addrs[i] = strings.Replace(addr, "127.0.0.1", "[::1]", 1)
		printed = append(printed, strings.Replace(addr, "127.0.0.1", "::1", 1))
	}
	c.Start(t, 0)
	c.Start(t, 1, "--cluster", strings.Join(printed, ","))
	c.Start(t, 2, "--set", "cluster-vote=no")
	await := func(state string) {
		t.Helper()
		proctest.Eventually(t, func() error {
			_, err := proctest.TryTool(bin, "", state, "cluster", "status", "--addr", printed[0])
			return err
		})
	}
	run := func(want, subcommand string, args ...string) {
		t.Helper()
		proctest.Tool(t, bin, want, append([]string{"cluster", subcommand, "--addr", printed[0]}, args...)...)
	}
	await(" " + printed[2] + " +follows without a vote")
	await("follows, and has everything")
	run(regexp.QuoteMeta(c.Addrs[2])+" can stop", "can-stop", "--timeout", "1m", printed[2])
	run("!add voters first", "can-stop", "--timeout", "1m", printed[1]) // the replica will never get a vote
	run("", "add", printed[1])                                          // it is a member already
	run("", "remove", printed[2])
	run("", "failover", printed[1])
	await(printed[1] + " +leads")
}
