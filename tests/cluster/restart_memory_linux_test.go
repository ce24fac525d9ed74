package cluster

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

var maxMemory = flag.Int("maxmemory", 0, "MB with which TestRestartMemory runs; 0: it does not")

// TestRestartMemory fills servers to maxmemory. Their peak RSS must stay within 1.3 times that through a restart after
// kill -9, and while a running follower replaces its data by a snapshot.
func TestRestartMemory(t *testing.T) {
	if *maxMemory == 0 {
		t.Skip("takes minutes: make restart-memory")
	}
	bin := proctest.Build(t)
	limit := []string{"--set", fmt.Sprintf("maxmemory=%dmb", *maxMemory), "--set", "maxmemory-policy=allkeys-random"}
	for _, shape := range []string{"strings", "hashes"} {
		t.Run(shape, func(t *testing.T) {
			args := append([]string{"--dir", t.TempDir()}, limit...)
			for _, phase := range []string{"serving", "restarted"} {
				p, err := proctest.Run(bin, args...)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(p.Kill)
				if err := p.Ready(5 * time.Minute); err != nil {
					t.Fatal(err)
				}
				if phase == "serving" {
					writeMB(t, p.Addr, shape, *maxMemory)
				}
				checkPeak(t, p, phase)
				p.Kill()
			}
		})
	}
	t.Run("cluster", func(t *testing.T) {
		c := proctest.StartCluster(t, bin, 3, limit...)
		writeMB(t, c.Addrs[c.Leader(t)], "strings", *maxMemory)
		c.AwaitWhole(t)
		leader := c.Leader(t)
		node := (leader + 1) % 3
		loads := func() int { return strings.Count(c.Nodes[node].Log(), "Ready to accept connections") }
		before := loads()
		c.Nodes[node].Signal(syscall.SIGSTOP)
		writeMB(t, c.Addrs[leader], "few keys", 1400) // more than the Raft log keeps
		c.Nodes[node].Signal(syscall.SIGCONT)
		for range testwait.PollsWithin(3 * time.Minute) {
			if loads() != before {
				break
			}
		}
		if loads() == before {
			t.Fatal("the follower has installed no snapshot")
		}
		c.AwaitWhole(t)
		checkPeak(t, c.Nodes[node], "snapshot installed")
		node = (leader + 2) % 3
		c.Nodes[node].Kill()
		c.Start(t, node)
		c.AwaitWhole(t)
		checkPeak(t, c.Nodes[node], "restarted")
	})
}

// writeMB writes so many MB of random values.
func writeMB(t *testing.T, addr, shape string, mb int) {
	c, err := respclient.Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const pipeline = 200
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 1000)
	for i := 0; i < mb<<20/len(value); i += pipeline {
		for k := i; k < i+pipeline; k++ {
			_, _ = random.Read(value)
			switch shape {
			case "strings":
				c.Send("SET", strconv.Itoa(k), string(value))
			case "hashes":
				c.Send("HSET", strconv.Itoa(k/1000), strconv.Itoa(k), string(value))
			default:
				c.Send("SET", strconv.Itoa(k%pipeline), string(value))
			}
		}
		err := c.Flush()
		for k := 0; k < pipeline && err == nil; k++ {
			_, err = c.Receive()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func checkPeak(t *testing.T, p *proctest.Process, phase string) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		t.Fatal(err)
	}
	kb, _ := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	ratio := float64(kb) / float64(*maxMemory<<10)
	t.Logf("%s: peak RSS %d MB, %.2fx maxmemory", phase, kb>>10, ratio)
	if ratio > 1.3 {
		t.Error("that is more than 1.3x")
	}
}
