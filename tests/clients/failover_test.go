package clients

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/internal/testutil/proctest"
)

// TestDocumentedFailover uses the client settings of docs/cluster.md against a leader that stays down.
func TestDocumentedFailover(t *testing.T) {
	page, err := os.ReadFile("../../docs/cluster.md")
	if err != nil || !strings.Contains(string(page), "ClusterStateReloadInterval: time.Second") {
		t.Errorf("the page does not give the option that this test uses: %v", err)
	}
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "sentinel-port=-1", "--set", "sentinel-master-names=prod")
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.Addrs, ClusterStateReloadInterval: time.Second})
	defer client.Close()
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
