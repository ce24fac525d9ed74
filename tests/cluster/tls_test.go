package cluster

import (
	"fmt"
	"maps"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
)

// TestTLS runs a cluster whose nodes speak TLS to each other, beside clients with and without. A node whose certificate
// another authority has signed gets no answer.
func TestTLS(t *testing.T) {
	a, stranger := certtest.New(t), certtest.New(t)
	bin := proctest.Build(t)
	c := proctest.NewCluster(t, bin, 3, "--set", "tls-cluster=yes", "--set", "cluster-secret=s")
	start := func(i int, a *certtest.Authority) {
		_, text, _ := net.SplitHostPort(c.Addrs[i])
		port, _ := strconv.Atoi(text)
		args := []string{"--set", fmt.Sprintf("tls-port=%d", port+1)}
		for name, value := range maps.All(a.Parameters()) {
			args = append(args, "--set", name+"="+value)
		}
		c.Start(t, i, args...)
	}
	start(0, a)
	start(1, a)
	start(2, stranger)
	c.Nodes[0].AwaitLog(t, "no answer from "+c.Addrs[2])
	c.Nodes[2].Kill()
	start(2, a)
	c.AwaitWhole(t)
	var addrs []string
	for _, addr := range c.Addrs {
		host, text, _ := net.SplitHostPort(addr)
		port, _ := strconv.Atoi(text)
		addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(port+1)))
	}
	follower := addrs[(c.Leader(t)+1)%3]
	for name, client := range map[string]redis.UniversalClient{
		"cluster": redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{follower}, TLSConfig: a.Client("cluster")}),
		"plain":   redis.NewClient(&redis.Options{Addr: follower, TLSConfig: a.Client("plain")}),
	} {
		defer client.Close()
		for i := range 100 {
			if n, err := client.Incr(t.Context(), name).Result(); err != nil || n != int64(i+1) {
				t.Fatalf("%s client: %d, %v", name, n, err)
			}
		}
	}
	shards, err := c.Do(0, "CLUSTER", "SHARDS")
	for i, addr := range addrs {
		_, plain, _ := net.SplitHostPort(c.Addrs[i])
		_, secure, _ := net.SplitHostPort(addr)
		if want := "port " + plain + " tls-port " + secure; !strings.Contains(shards, want) {
			t.Errorf("CLUSTER SHARDS lacks %q: %s %v", want, shards, err)
		}
	}
	// The tools know a node by its name in --cluster, which has the plain port.
	cert, key := a.Issue("operator", nil)
	tool := func(verb string, args ...string) ([]byte, error) {
		flags := []string{"cluster", verb, "--addr", "rediss://" + follower, "--cacert", a.CA, "--cert", cert, "--key", key}
		return exec.Command(bin, append(flags, args...)...).CombinedOutput()
	}
	proctest.Await(t, "the lag in the status, which only the leader knows", func() bool {
		out, _ := tool("status")
		return strings.Contains(string(out), "follows, ")
	})
	if out, err := tool("failover", c.Addrs[c.Leader(t)]); err != nil {
		t.Errorf("failover over TLS: %v\n%s", err, out)
	}
}
