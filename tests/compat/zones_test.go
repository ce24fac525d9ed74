package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/zonetest"
)

// loadZones is a line that gives Tokyo an invented offset.
func loadZones() string {
	var quoted strings.Builder
	for _, b := range []byte(zonetest.Packed("2999a", map[string]time.Duration{"Asia/Tokyo": 10 * time.Hour})) {
		fmt.Fprintf(&quoted, `\x%02x`, b)
	}
	return `TZDATA LOAD "` + quoted.String() + `"`
}

// In the time zone data of 0.3.0, Vancouver is at UTC-8 in January. It is now at UTC-7.
func TestUpgradeMovesCronJobs(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	dir, f := t.TempDir(), fixture("store")
	awaitHour := func(c *proctest.Conn, hour int64) {
		proctest.Await(t, fmt.Sprintf("a job at %d:00 UTC", hour), func() bool {
			jobs := c.Do("TRIGGER JOBS c 0").Elems[1].Elems
			var due int64
			if len(jobs) == 1 {
				fmt.Sscan(jobs[0].Elems[3].Text, &due)
			}
			return due/3600_000%24 == hour
		})
	}
	p, c := f.open(t, buildCommit(t, "396e59e4").bin, dir, 0)
	c.Do(`FUNCTION LOAD "#!lua name=lib\n` +
		`redis.register_cron{name = 'c', schedule = '0 9 1 1 *', timezone = 'America/Vancouver', callback = function() end}"`)
	awaitHour(c, 17)
	p.Signal(syscall.SIGTERM)
	<-p.Done
	_, c = f.open(t, proctest.Build(t), dir, time.Hour)
	awaitHour(c, 16)
}

func TestOldNodeHoldsBackFormat8(t *testing.T) {
	if !*history {
		t.Skip("run by make upgrade")
	}
	old, current, installed := release030(t), proctest.Build(t), filepath.Join(t.TempDir(), "evald")
	check(t, os.Symlink(old, installed))
	cluster := proctest.StartCluster(t, installed, 3, proctest.DefaultTimeouts)
	check(t, os.Remove(installed))
	check(t, os.Symlink(current, installed))
	upgrade := func(i int) *proctest.Conn {
		cluster.Nodes[i].Signal(syscall.SIGTERM)
		<-cluster.Nodes[i].Done
		cluster.Start(t, i)
		cluster.AwaitWhole(t)
		proctest.Await(t, "a failover", func() bool {
			leader := cluster.Leader(t)
			return leader == i || proctest.Command(current, "cluster", "failover", "--addr", cluster.Addrs[leader], cluster.Addrs[i]).Run() == nil
		})
		c := cluster.Dial(t, i)
		c.Do("SELECT 1")
		return c
	}
	upgrade(0)
	c := upgrade(1)
	proctest.Await(t, "a library with a timer", func() bool {
		return try(c, `FUNCTION LOAD "#!lua name=lib\nlocal t = redis.register_timer{name = 't', callback = function() end}\n`+
			`redis.register_function('f', function() return t.after('k', 1e6) end)"`).Kind != '-'
	})
	lines := []string{loadZones(), "ACL SETUSER u +tzdata|load", "FCALL f 0"}
	for _, line := range lines {
		if got := try(c, line).Text; !strings.Contains(got, "store format 8") {
			t.Errorf("%.20s with a node of 0.3.0: %s", line, got)
		}
	}
	upgrade(2)
	awaitInfo(t, cluster.Addrs[2], "\nstore_format:11")

	// The new features need no particular node, and the old release cannot come back.
	cluster.Nodes[2].Kill()
	c = cluster.DialLeader(t)
	c.Do("SELECT 1")
	for _, line := range lines {
		c.Do(line)
	}
	check(t, os.Remove(installed))
	check(t, os.Symlink(old, installed))
	cluster.Start(t, 2)
	cluster.Nodes[2].AwaitExit(t, "newer version")
	check(t, os.Remove(installed))
	check(t, os.Symlink(current, installed))
	cluster.Start(t, 2)
	cluster.AwaitWhole(t)
}
