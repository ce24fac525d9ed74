package cluster

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
)

// A node that was down while the password changed must not forward a write for the old one, even before it has
// caught up.
func TestRevokedPasswordNeverWrites(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "cluster-secret=s")
	leader := c.Leader(t)
	f := (leader + 1) % 3
	c.Nodes[f].Kill()
	if _, err := c.Do(leader, "CONFIG", "SET", "requirepass", "new"); err != nil {
		t.Fatal(err)
	}
	writes := func(password string) bool {
		conn, err := respclient.Dial(t.Context(), c.Addrs[f])
		if err != nil {
			return false
		}
		defer conn.Close()
		if _, err = conn.Do("AUTH", password); err == nil {
			_, err = conn.Do("SET", "k", password)
		}
		return err == nil
	}
	for range 2 { // the change comes from the leader, then from the node's own store
		c.Start(t, f, "--set", "requirepass=old")
		proctest.Await(t, "a write with the new password", func() bool {
			if writes("old") {
				t.Fatal("the old password was accepted for a write")
			}
			return writes("new")
		})
		c.Nodes[f].Signal(syscall.SIGTERM)
		<-c.Nodes[f].Done
	}
}

// Two nodes of a new cluster install a snapshot. systemd must hear STOPPING only from a process that exits.
func TestSystemdStates(t *testing.T) {
	dir, err := os.MkdirTemp("", "evald") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	manager, err := net.ListenPacket("unixgram", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	t.Setenv("NOTIFY_SOCKET", manager.LocalAddr().String())
	heard := make(chan string, 1)
	go func() {
		all, buf := "", make([]byte, 200)
		for !strings.HasSuffix(all, "END ") {
			n, _, err := manager.ReadFrom(buf)
			if err != nil {
				break
			}
			all += string(buf[:n]) + " "
		}
		heard <- all
	}()
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3, "--set", "supervised=systemd")
	outsider := proctest.NewCluster(t, bin, 1, "--set", "supervised=systemd") // its start must end, so that a script can add it
	outsider.Start(t, 0, "--cluster", strings.Join(append(c.Addrs[:3:3], outsider.Addrs...), ","))
	outsider.Nodes[0].AwaitLog(t, "run evald cluster add")
	c.Nodes[1].Signal(syscall.SIGTERM)
	<-c.Nodes[1].Done
	if _, err := manager.WriteTo([]byte("END"), manager.LocalAddr()); err != nil {
		t.Fatal(err)
	}
	if all := <-heard; strings.Count(all, "STOPPING=1") != 1 || strings.Count(all, "READY=1\nSTATUS=Ready") < 3 ||
		!strings.Contains(all, "READY=1\nSTATUS=Waiting for evald cluster add") {
		t.Errorf("three nodes started, one waits to be added and one stopped, but systemd heard %q", all)
	}
}

// The leader's disk fills up. It transfers leadership, falls behind as a follower, and recovers.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	c := proctest.NewCluster(t, proctest.Build(t), 3, "--set", "replica-max-lag=1000")
	proctest.SmallDisk(t, c.Dir(0))
	for i := range c.Addrs {
		c.Start(t, i)
	}
	c.AwaitWhole(t)
	proctest.Await(t, "node 0 as the leader", func() bool {
		if c.Leader(t) != 0 {
			c.Do(0, "CLUSTER", "FAILOVER")
		}
		return c.Leader(t) == 0
	})
	free := proctest.FillDisk(t, c.Dir(0))
	proctest.Await(t, "a leadership transfer", func() bool { return c.Leader(t) != 0 })
	leader, value := c.Leader(t), ""
	_, port, _ := net.SplitHostPort(c.Addrs[0])
	lagging := regexp.MustCompile(`port=` + port + `,state=online,offset=\d+,lag=[2-9]`)
	const largeWrites = 40 // 50 MB: the time to catch up on a small disk must not depend on how fast this loop writes
	writes := 0
	proctest.Await(t, "lag in the leader's INFO", func() bool {
		value = strconv.FormatInt(time.Now().UnixNano(), 10)
		padding := ""
		if writes++; writes <= largeWrites {
			padding = strings.Repeat(value, 64<<10)
		}
		// A follower takes entries while they fit into its reserve, because they may be deletions.
		if _, err := c.Do(leader, "MSET", "k", value, "{k}padding", padding); err != nil {
			t.Fatal(err)
		}
		info, _ := c.Do(leader, "INFO", "replication")
		return lagging.MatchString(info)
	})
	r := newReader(t, c.Addrs[0])
	for _, read := range [][]string{{"GET", "k"}, {"KEYS", "*"}, {"EVAL", "return redis.call('GET', 'k')", "0"}} {
		if got := r.Try("", read...); !strings.Contains(got, "MOVED") && !strings.Contains(got, "non local key") {
			t.Errorf("%s on a stale follower: %q", read, got)
		}
	}
	free()
	r.Await(value, "GET k")
}

// TestStatusCheck kills one follower, and then the other.
func TestStatusCheck(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3)
	leader := c.Leader(t)
	status := func(node int, args ...string) (string, error) {
		out, err := exec.Command(bin, append([]string{"cluster", "status", "--addr", c.Addrs[node%3]}, args...)...).CombinedOutput()
		return string(out), err
	}
	c.Nodes[(leader+1)%3].Kill()
	dead := regexp.MustCompile(`follower\d:.*,up=0,.*,lag=[1-9]`)
	proctest.Await(t, "the dead follower's lag", func() bool {
		info, _ := c.Do(leader, "INFO", "replication")
		return dead.MatchString(info)
	})
	if out, err := status(leader+2, "--check"); err != nil {
		t.Errorf("with a majority: %v: %s", err, out)
	}
	c.Nodes[(leader+2)%3].Kill()
	proctest.Await(t, "--check to fail", func() bool {
		out, err := status(leader, "--check")
		return err != nil && strings.Contains(out, "the cluster has no leader")
	})
	if out, err := status(leader); err != nil {
		t.Errorf("without --check: %v: %s", err, out)
	}
}
