package clients

// The Sentinel port and three real Sentinels go through the same faults.

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// A watchedGroup has a server and a Sentinel on each of three machines. The first has the master.
type watchedGroup struct {
	servers, sentinels [3]netip.AddrPort
	pids               [3][]int
}

func (g *watchedGroup) signal(machine int, s syscall.Signal) {
	for _, pid := range g.pids[machine] {
		_ = syscall.Kill(pid, s) // the events show it
	}
}

func evaldGroup(t *testing.T) (g watchedGroup) {
	c := startSentinelCluster(t)
	leader := c.Leader(t)
	for i := range 3 {
		node := c.Nodes[(leader+i)%3]
		g.servers[i], g.sentinels[i], g.pids[i] = netip.MustParseAddrPort(node.Addr), sentinelOf(node.Addr), []int{node.PID()}
	}
	return g
}

func redisGroup(t *testing.T) (g watchedGroup) {
	run := func(machine int, more string, args ...string) netip.AddrPort {
		addr, dir := netip.MustParseAddrPort(proctest.FreeAddr(t)), t.TempDir()
		file := filepath.Join(dir, "redis.conf")
		if err := os.WriteFile(file, fmt.Appendf(nil, "bind 127.0.0.1\nport %d\ndir %s\n%s", addr.Port(), dir, more), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(redistest.Redis88.Path(t, "redis-server"), append([]string{file}, args...)...)
		start(t, cmd)
		g.pids[machine] = append(g.pids[machine], cmd.Process.Pid)
		return addr
	}
	g.servers[0] = run(0, "repl-diskless-sync-delay 0")
	for i := 1; i < 3; i++ {
		g.servers[i] = run(i, fmt.Sprint("replicaof 127.0.0.1 ", g.servers[0].Port()))
		proctest.DialWhenUp(t, g.servers[i].String()).AwaitMatch("master_link_status:up", "INFO replication")
	}
	for i := range 3 {
		g.sentinels[i] = run(i, fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 2\nsentinel down-after-milliseconds mymaster 1000\n"+
			"sentinel failover-timeout mymaster 4000", g.servers[0].Port()), "--sentinel")
	}
	for _, s := range g.sentinels {
		proctest.DialWhenUp(t, s.String()).AwaitMatch("slaves=2,sentinels=3", "INFO")
	}
	return g
}

// observe returns the events and fields that drivers use, with placeholders for what differs between runs.
func (g *watchedGroup) observe(t *testing.T) (seen []string) {
	events, ask := proctest.Dial(t, g.sentinels[1].String()), proctest.Dial(t, g.sentinels[1].String())
	events.Do("PSUBSCRIBE *")
	masks := []string{fmt.Sprint(g.servers[0].Port()), "FIRST", fmt.Sprint(g.sentinels[0].Port()), "FIRST"}
	for _, addr := range slices.Concat(g.servers[1:], g.sentinels[1:]) {
		masks = append(masks, fmt.Sprint(addr.Port()), "OTHER")
	}
	collect := func(fault, last, channels string) { // a real Sentinel sends more, also about the failover before
		found := map[string]bool{}
		for event := ""; !strings.HasPrefix(event, last); {
			v := events.Receive()
			event = regexp.MustCompile(`\w{40}|^\d+$|\d/\d$`).ReplaceAllString(v.Elems[3].Text, "N")
			event = v.Elems[2].Text + " " + strings.NewReplacer(masks...).Replace(event)
			if strings.HasPrefix(event, last) || regexp.MustCompile(channels).MatchString(event) {
				found[fault+": "+event] = true
			}
		}
		for _, question := range []string{"REPLICAS mymaster", "SENTINELS mymaster", "MASTERS"} {
			for _, node := range ask.Do("SENTINEL " + question).Elems {
				found[fault+": "+question+" "+shape(node)] = true
			}
		}
		seen = append(seen, slices.Sorted(maps.Keys(found))...)
	}
	g.signal(0, syscall.SIGSTOP)
	collect("frozen master", "+sdown slave", `^\+(sdown master|odown|slave|switch-master|new-epoch) `)
	g.signal(0, syscall.SIGCONT)
	ask.AwaitMatch(`^([^_]|_[^d])*$`, "SENTINEL SENTINELS mymaster") // none is s_down
	collect("it returns", "-sdown slave", `^\+switch-master`)
	g.signal(0, syscall.SIGKILL)
	ask.AwaitMatch("s_down", "SENTINEL SENTINELS mymaster")
	collect("dead replica", "+sdown slave", `^\+switch-master`)
	return seen
}

// shape returns the names of a node's fields, and whether it is down.
func shape(node reply.Value) string {
	var names []string
	for pair := range slices.Chunk(node.Elems, 2) {
		if names = append(names, pair[0].Text); pair[0].Text == "flags" && strings.Contains(pair[1].Text, "s_down") {
			names = append(names, "(s_down)")
		}
	}
	return strings.Join(names, " ")
}

func TestSentinelAgainstRedis(t *testing.T) {
	redis := redisGroup(t)
	want := redis.observe(t)
	evald := evaldGroup(t)
	if got := evald.observe(t); !slices.Equal(got, want) {
		t.Errorf("evald:\n%s\nRedis:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
