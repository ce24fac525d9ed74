// Package outage plants outages in a Raft group of real processes, and tries what an operator would.
package outage

import (
	"crypto/rand"
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

// A group has three nodes, each with a disk of its own.
type group struct {
	*proctest.Cluster
	t          *testing.T
	bin        string
	http       [3]string // addresses
	leader     int
	one, other int // the followers
}

// startGroup puts the nodes on file systems that can be frozen, or else on ones that can be filled.
func startGroup(t *testing.T, freezable bool) *group {
	g := &group{t: t, bin: proctest.Build(t)}
	g.Cluster = proctest.NewCluster(t, g.bin, 3)
	for i := range g.Addrs {
		if freezable {
			mountExt4(t, g.Dir(i))
		} else {
			proctest.SmallDisk(t, g.Dir(i))
		}
		port := proctest.FreePort(t)
		g.http[i] = "127.0.0.1:" + port
		g.Start(t, i, "--set", "http-port="+port)
	}
	g.AwaitWhole(t)
	g.leader = g.Leader(t)
	g.one, g.other = (g.leader+1)%3, (g.leader+2)%3
	g.Want(t, g.leader, "OK", "SET", "before", "v")
	g.AwaitWhole(t)
	return g
}

func mountExt4(t *testing.T, dir string) {
	const script = `truncate -s 300M "$1" && mkfs.ext4 -q "$1" && mkdir -p "$2" && mount -o loop "$1" "$2" && rmdir "$2/lost+found"`
	if out, err := exec.Command("sh", "-c", script, "sh", filepath.Join(t.TempDir(), "disk"), dir).CombinedOutput(); err != nil {
		t.Skipf("needs permission to mount a file system: %s", out)
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() })
}

// freeze stalls every write to a node's disk. The shell thaws it when its input ends, so also if this process dies.
func (g *group) freeze(node int) (thaw func()) {
	cmd := exec.Command("sh", "-c", `fsfreeze -f "$1" && echo; read -r _; fsfreeze -u "$1"`, "sh", g.Dir(node))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	err := cmd.Start()
	if err == nil {
		_, err = out.Read(make([]byte, 1))
	}
	if err != nil {
		g.t.Fatalf("fsfreeze: %v", err)
	}
	thaw = func() {
		in.Close()
		_ = cmd.Wait() // it fails if it is repeated
	}
	g.t.Cleanup(thaw)
	return thaw
}

// fill leaves a node no disk space, and returns when it has noticed.
func (g *group) fill(node int) (free func()) {
	free = proctest.LeaveFree(g.t, g.Dir(node), 0)
	g.Dial(g.t, node).AwaitMatch("store_refusing_writes:1", "INFO persistence")
	return free
}

func (g *group) kill(node int) (restart func()) {
	g.Nodes[node].Kill()
	return func() { g.Start(g.t, node) }
}

func noise(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return string(b)
}

// stall sends the leader one write of each kind, and waits for no reply.
func (g *group) stall() {
	for _, command := range [][]string{
		{"DEL", "large"},
		{"SET", "stalled", noise(500_000)},
		{"SCRIPT", "LOAD", "return 'stalled'"},
		{"FUNCTION", "LOAD", "#!lua name=stalled\nredis.register_function('stalled', function() end)"},
		{"ACL", "SETUSER", "stalled"},
	} {
		g.Dial(g.t, g.leader).SendAll(command)
	}
}

// awaited returns the entry for a node in a list of those that a commit waits for.
func (g *group) awaited(node int, cause string) string {
	return fmt.Sprintf("%s (%s)", g.Addrs[node], cause)
}

// An outage is a fault, and what each node that runs must say about it.
type outage struct {
	name      string
	freezable bool
	plant     func(g *group) symptoms
}

type symptoms struct {
	running  []int    // the nodes that can answer
	ready    bool     // all of them are. Otherwise none is
	reads    bool     // they serve a key that was written before
	waitsFor []string // commits stall
	check    string   // pattern for evald cluster status --check, as for proctest.Tool
	repairs  []func()
}

func outages() []outage {
	const stalled = "!commits have stalled"
	return []outage{
		{"two stalled disks", true, func(g *group) symptoms {
			repairs := []func(){g.freeze(g.one), g.freeze(g.other)}
			g.stall()
			return symptoms{[]int{0, 1, 2}, true, true, []string{g.awaited(g.one, "disk stalled"), g.awaited(g.other, "disk stalled")},
				stalled, repairs}
		}},
		{"a dead follower and a full disk", false, func(g *group) symptoms {
			repairs := []func(){g.fill(g.other)}
			g.Want(g.t, g.leader, "OK", "SET", "large", noise(2<<20)) // the full follower has room for neither this nor a snapshot
			repairs = append(repairs, g.kill(g.one))
			g.Dial(g.t, g.leader).AwaitMatch("is silent", "INFO replication")
			g.stall()
			return symptoms{[]int{g.leader}, true, true, []string{g.awaited(g.one, "unreachable"), g.awaited(g.other, "disk full")},
				stalled, repairs}
		}},
		{"three full disks", false, func(g *group) symptoms {
			var repairs []func()
			for _, node := range []int{g.one, g.other, g.leader} {
				repairs = append(repairs, proctest.FillDisk(g.t, g.Dir(node)))
				g.Dial(g.t, node).AwaitMatch("store_refusing_writes:1", "INFO persistence")
			}
			return symptoms{[]int{0, 1, 2}, true, true, nil, "!refuses writes", repairs}
		}},
		{"a frozen leader", false, func(g *group) symptoms {
			frozen := g.Nodes[g.leader]
			frozen.Signal(syscall.SIGSTOP)
			running := []int{g.one, g.other}
			g.leader = g.Leader(g.t)
			return symptoms{running, true, true, nil, "is silent", []func(){func() { frozen.Signal(syscall.SIGCONT) }}}
		}},
		{"no majority", false, func(g *group) symptoms {
			repairs := []func(){g.kill(g.one), g.kill(g.other)}
			g.Dial(g.t, g.leader).AwaitMatch("leader:nobody", "INFO replication")
			return symptoms{[]int{g.leader}, false, false, nil, "!no leader", repairs}
		}},
	}
}
