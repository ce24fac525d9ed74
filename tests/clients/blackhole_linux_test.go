package clients

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/netlab"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

var driver = flag.String("driver", "", "a further program for TestBlackHoledLeader, which behaves like blackhole.py")

// writes has the start of each client's latest successful write. The drivers' goroutines share it with the test.
type writes struct {
	mu    sync.Mutex
	began map[string]time.Time
}

func (w *writes) add(client string, began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began[client] = began
}

// since returns the clients that have completed a write which began after a time.
func (w *writes) since(at time.Time) (clients []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for client, began := range w.began {
		if began.After(at) {
			clients = append(clients, client)
		}
	}
	return clients
}

// TestBlackHoledLeader drops all packets to and from the leader. With the settings of docs/operate/cluster.md,
// each driver must write again soon.
func TestBlackHoledLeader(t *testing.T) {
	if !netlab.Inside() {
		interpreter := findDrivers(t)
		netlab.Rerun(t, "-binary", proctest.Build(t), "-python", interpreter, "-driver", *driver)
		return
	}
	lab := netlab.New(t, 3)
	leader := startLabCluster(t, lab)
	order := []int{leader, (leader + 1) % 3, (leader + 2) % 3} // the worst case: the leader is also the first Sentinel
	w := &writes{began: map[string]time.Time{}}
	count := startDrivers(t, w, lab.Host(order[0]), lab.Host(order[1]), lab.Host(order[2]))
	proctest.Await(t, "a write of every client", func() bool { return len(w.since(time.Time{})) == count })
	lab.Cut(leader, order[1], order[2], netlab.Outside)
	w.wantRecovery(t, count, 5*time.Second)
}

// wantRecovery fails unless each of count clients completes a new call within limit.
func (w *writes) wantRecovery(t *testing.T, count int, limit time.Duration) {
	all := w.since(time.Time{})
	cut, took := time.Now(), map[string]time.Duration{}
	proctest.Await(t, "the clients", func() bool {
		for _, client := range w.since(cut) {
			if took[client] == 0 {
				took[client] = time.Since(cut)
			}
		}
		return len(took) == count || time.Since(cut) > 2*limit
	})
	slices.Sort(all)
	for _, client := range all {
		switch d := took[client].Round(time.Millisecond); {
		case d == 0:
			t.Errorf("%s does not write after %v", client, 2*limit)
		case d > limit:
			t.Errorf("%s writes after %v, want at most %v", client, d, limit)
		default:
			t.Logf("%s writes after %v", client, d)
		}
	}
}

// findDrivers installs ioredis, and returns a Python that has a current redis-py.
func findDrivers(t *testing.T) string {
	proctest.InstallNodePackages(t, ".")
	for _, interpreter := range []string{*python, "../../clients/python/.venv/bin/python", "python3"} {
		if exec.Command(interpreter, "-c", "import redis; assert redis.VERSION[0] >= 7").Run() == nil {
			return interpreter
		}
	}
	t.Skip("needs Python with redis-py 7 or later")
	return ""
}

func start(t *testing.T, cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
}

// startLabCluster starts a node on each of three machines, and returns the leader's machine.
func startLabCluster(t *testing.T, lab *netlab.Lab) (leader int) {
	c := proctest.Cluster{Addrs: []string{lab.Host(0) + ":6379", lab.Host(1) + ":6379", lab.Host(2) + ":6379"}}
	for i, addr := range c.Addrs {
		start(t, lab.Command(i, *proctest.Binary, "serve", "--addr", addr, "--cluster", strings.Join(c.Addrs, ","), "--dir", t.TempDir(),
			"--set", "cluster-secret=only-for-this-test", "--set", "protected-mode=no"))
	}
	c.AwaitWhole(t)
	for i := range c.Addrs {
		proctest.Await(t, "a node", func() bool { _, err := c.Do(i, "SET", "k", "v"); return err == nil })
	}
	return c.Leader(t)
}

// startDrivers starts the writers, and returns their number. The plain clients use the second host.
func startDrivers(t *testing.T, w *writes, hosts ...string) (count int) {
	var nodes, sentinels []string
	var nodeList, sentinelList []any
	for _, host := range hosts {
		nodes, sentinels = append(nodes, host+":6379"), append(sentinels, host+":26379")
		nodeList = append(nodeList, map[string]any{"host": host, "port": 6379})
		sentinelList = append(sentinelList, map[string]any{"host": host, "port": 26379})
	}
	// FailoverClient keeps the Sentinel that answers first, and learns the others from it.
	for kind, client := range documentedClients(nodes, sentinels[:1], nodes[1]) {
		t.Cleanup(func() { client.Close() })
		go func() {
			for tick := time.Tick(testwait.Workload(50 * time.Millisecond)); t.Context().Err() == nil; <-tick {
				if began := time.Now(); client.Incr(t.Context(), "go-redis/"+kind).Err() == nil {
					w.add("go-redis/"+kind, began)
				}
			}
		}()
	}
	addresses, _ := json.Marshal(map[string]any{"nodes": nodeList, "sentinels": sentinelList, "follower": nodeList[1]})
	programs := []*exec.Cmd{
		exec.Command(*python, "blackhole.py", snippet(t, "# redis-py"), string(addresses)),
		exec.Command("node", "blackhole.mjs", snippet(t, "// ioredis"), string(addresses)),
	}
	if *driver != "" {
		programs = append(programs, exec.Command(*driver, "", string(addresses)))
	}
	for _, cmd := range programs {
		w.follow(t, cmd)
	}
	return 3 * (1 + len(programs))
}

// follow starts a program that prints a client's name and the start of the call after each success.
func (w *writes) follow(t *testing.T, cmd *exec.Cmd) {
	cmd.Stderr = os.Stderr
	cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	start(t, cmd)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			client, began := "", int64(0)
			if _, err := fmt.Sscan(lines.Text(), &client, &began); err == nil {
				w.add(client, time.UnixMilli(began))
			}
		}
	}()
}
