package clients

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
)

// documentedClients has the Go snippet of docs/start/connect.md, which TestGoSettingsAreDocumented compares.
func documentedClients(nodes, sentinels []string, follower string) map[string]redis.UniversalClient {
	// go-redis 9.23
	const timeout = 600 * time.Millisecond
	cluster := redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes, ReadTimeout: timeout, DialTimeout: timeout,
		DialerRetries: 1, ClusterStateReloadInterval: 500 * time.Millisecond})
	// DialTimeout includes the search for a Sentinel. If it is shorter than that, the client never leaves a silent one.
	sentinel := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels, ReadTimeout: timeout,
		Dialer: (&net.Dialer{Timeout: timeout}).DialContext, DialTimeout: 5 * time.Second, DialerRetries: 1, MaxRetries: 1})
	plain := redis.NewClient(&redis.Options{Addr: follower, ReadTimeout: timeout, DialTimeout: timeout})
	return map[string]redis.UniversalClient{"cluster": cluster, "sentinel": sentinel, "plain": plain}
}

// snippet returns the code block of docs/start/connect.md whose first line begins with comment.
func snippet(t *testing.T, comment string) string {
	page, err := os.ReadFile("../../docs/start/connect.md")
	_, rest, found := strings.Cut(string(page), "\n"+comment)
	if !found {
		t.Fatalf("docs/start/connect.md has no block %q: %v", comment, err)
	}
	code, _, _ := strings.Cut(rest, "```")
	return comment + code
}

func TestGoSettingsAreDocumented(t *testing.T) {
	source, err := os.ReadFile("failover_test.go")
	words := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	if !strings.Contains(words(string(source)), words(snippet(t, "// go-redis"))+" return ") {
		t.Errorf("documentedClients differs from docs/start/connect.md: %v", err)
	}
}

// TestDocumentedFailover uses the client settings of docs/start/connect.md against a leader that stays down.
func TestDocumentedFailover(t *testing.T) {
	c := proctest.StartCluster(t, proctest.Build(t), 3, proctest.DefaultTimeouts,
		"--set", "sentinel-port=-1", "--set", "sentinel-master-names=prod")
	clients := documentedClients(c.Addrs, c.Addrs, c.Addrs[0])
	for _, client := range clients {
		defer client.Close()
	}
	client := clients["cluster"]
	writes := func() bool { return client.Set(t.Context(), "k", "v", 0).Err() == nil }
	proctest.Await(t, "the first write", writes)
	c.Nodes[c.Leader(t)].Kill()
	killed := time.Now()
	proctest.Await(t, "ClusterClient to find the new leader", writes)
	t.Logf("ClusterClient failed over in %v", time.Since(killed))

	t.Run("redis-py", func(t *testing.T) {
		port := netip.MustParseAddrPort(c.Addrs[c.Leader(t)]).Port()
		script := fmt.Sprintf("import redis; print(redis.Sentinel([('127.0.0.1', %d)]).discover_master('prod')[1])", port+20000)
		for _, python := range []string{"../../clients/python/.venv/bin/python", "python3", "/usr/bin/python3"} {
			if exec.Command(python, "-c", "import redis").Run() != nil {
				continue
			}
			if out, err := exec.Command(python, "-c", script).CombinedOutput(); string(out) != fmt.Sprintln(port) {
				t.Errorf("discover_master: %v: %s", err, out)
			}
			return
		}
		t.Skip("needs Python with redis-py")
	})
}
