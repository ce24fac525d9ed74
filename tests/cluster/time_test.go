package cluster

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

// serverTime returns the time of the node at addr, and how far it is at least from this machine's wall clock.
func serverTime(t *testing.T, addr string) (at time.Time, off time.Duration) {
	t.Helper()
	var before time.Time
	proctest.Eventually(t, func() error {
		before = time.Now()
		reply, err := proctest.Do(addr, "EVAL", "local t = redis.call('TIME') return t[1] * 1000000 + t[2]", "0")
		us, _ := strconv.ParseInt(reply, 10, 64)
		at = time.UnixMicro(us)
		return err
	})
	return at, max(before.Sub(at), time.Until(at), 0)
}

// downtime lets real time pass while no server can be asked.
func downtime(t *testing.T, d time.Duration) {
	end := time.Now().Add(d)
	proctest.Await(t, "the downtime", func() bool { return time.Now().After(end) })
}

// expectOneHolder takes a lock, fails over, and asks for the lock until it is free again.
func expectOneHolder(t *testing.T, c *proctest.Cluster) {
	t.Helper()
	const ttl = 2 * time.Second
	old, asked := c.Leader(t), time.Now()
	c.Want(t, old, "OK", "SET", "lock", "first", "PX", fmt.Sprint(ttl.Milliseconds()))
	proctest.Eventually(t, func() error {
		_, err := c.Do(old, "CLUSTER", "FAILOVER")
		return err
	})
	proctest.Await(t, "the end of the lock", func() bool {
		reply, _ := c.Do(old, "SET", "lock", "second", "NX", "PX", "1")
		return reply == "OK"
	})
	if held := time.Since(asked); held < ttl*9/10 {
		t.Errorf("a second client got a lock of %v after %v", ttl, held)
	}
}

// The wall clocks are set an hour ahead, so the cluster is behind. It says so, catches up, and keeps its locks meanwhile.
func TestClusterThatIsBehind(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3, "--set", "enable-debug-command=yes")
	for i := range c.Addrs {
		c.Want(t, i, "OK", "DEBUG", "CLOCK", "STEP", "3600000000")
	}
	expectOneHolder(t, c)
	leader := c.Leader(t)
	proctest.Await(t, "a gain of 300 ms", func() bool {
		_, off := serverTime(t, c.Addrs[leader])
		return off > 300*time.Millisecond
	})
	if info, _ := c.Do(leader, "INFO", "server"); !strings.Contains(info, "clock_offset_ms:-359") {
		t.Errorf("INFO shows no offset of an hour:\n%s", info)
	}
	if log := c.Nodes[leader].Log(); !strings.Contains(log, "Server time is behind") {
		t.Errorf("the log does not mention the offset:\n%s", log)
	}
	proctest.Tool(t, bin, "server time is 59m", "cluster", "status", "--addr", c.Addrs[leader])
}

// The server only reads while its time gets ahead of the wall clock that it will have after kill -9.
func TestTimeSurvivesARestart(t *testing.T) {
	t.Parallel()
	p := proctest.StartNode(t, proctest.Build(t), "--set", "enable-debug-command=yes")
	c := p.Dial()
	c.Do("DEBUG CLOCK", fmt.Sprint(time.Now().Add(time.Hour).UnixMicro()))
	c.Do("DEBUG CLOCK REAL")
	var seen time.Time
	for first, _ := serverTime(t, p.Addr); seen.Sub(first) < 80*time.Millisecond; {
		seen, _ = serverTime(t, p.Addr)
	}
	p.Restart()
	if now, _ := serverTime(t, p.Addr); now.Before(seen) {
		t.Errorf("time ran backwards by %v", seen.Sub(now))
	}
}

func TestWallClockStepEndsNoTTL(t *testing.T) {
	t.Parallel()
	c := proctest.StartNode(t, proctest.Build(t), "--set", "enable-debug-command=yes").Dial()
	c.Do("SET lock first EX 600")
	c.Do("DEBUG CLOCK STEP 3600000000")
	c.Want("first", "GET lock")
}

// The follower is paused while the leader's last messages arrive. It must not take them for new when it resumes.
func TestPausedFollowerLosesNoTime(t *testing.T) {
	t.Parallel()
	c := proctest.StartCluster(t, proctest.Build(t), 3)
	leader := c.Leader(t)
	paused := c.Nodes[(leader+1)%3]
	paused.Signal(syscall.SIGSTOP)
	c.Do(leader, "SET", "k", "v")
	c.Nodes[leader].Kill()
	downtime(t, 3*time.Second)
	paused.Signal(syscall.SIGCONT)
	if _, off := serverTime(t, c.Addrs[c.Leader(t)]); off > 2*time.Second {
		t.Errorf("TIME is off by %v", off)
	}
}
