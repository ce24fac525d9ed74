package simulation

// Commits that stall while every heartbeat arrives.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/testwait"
)

func (w *world) info(node int) reply.Info {
	return reply.ParseInfo(w.ask(node, "INFO", "replication").Text)
}

func (w *world) hasLogged(node int, text string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.history, func(e event) bool {
		return e.who == fmt.Sprint("node ", node) && strings.Contains(fmt.Sprintf(e.format, e.args...), text)
	})
}

// sendTo sends a command from a new client, which stays connected until the function that it returns is called.
func (w *world) sendTo(node int, command ...string) (end func()) {
	c := w.newClient("writer", 0)
	c.connectTo(node)
	c.send(command)
	return c.close
}

func TestStallIsVisibleOnEveryNode(t *testing.T) {
	for _, reads := range []string{"lease", "quorum"} {
		scenario(t, func(w *world) {
			leader := w.leader()
			w.want(leader, "OK", "CONFIG", "SET", "cluster-reads", reads)
			sleep(time.Second)
			var want []string
			for i := range machines {
				if i != leader {
					w.diskStalls[i].Add(1)
					want = append(want, fmt.Sprintf("127.0.0.1:%d (disk stalled)", member(i).Port))
				}
			}
			defer w.sendTo(leader, "SET", "stalled", "v")()
			defer w.sendTo(leader, "SCRIPT", "LOAD", "return 'stalled'")()
			sleep(5 * time.Second)
			for i := range machines {
				info := w.info(i)
				if age := info.Int("oldest_uncommitted_ms"); age < 4500 || age > 5500 || info["commit_waits_for"] != strings.Join(want, ", ") {
					w.failf("node %d shows a write of %d ms that waits for %q, want 5000 and %q", i, age, info["commit_waits_for"], want)
				}
				if !w.hasLogged(i, "commits have stalled") || w.hasLogged(i, "this node's disk has stalled") != (i != leader) {
					w.failf("the log of node %d does not show the stall", i)
				}
				for _, line := range []string{"PING", "HELLO 2", "ROLE", "CLIENT LIST", "MEMORY STATS", "CLUSTER NODES", "CLUSTER SLOTS"} {
					w.ask(i, words(line)...)
				}
				w.want(i, "", "SLOWLOG", "GET", "0")
				if why := info["unready_because"]; why != "" {
					w.failf("node %d is not ready: %s", i, why)
				}
			}
			for i := range machines {
				w.diskStalls[i].Store(0)
			}
			w.want(leader, "v", "GET", "stalled")
			sleep(time.Second)
			for i := range machines {
				info := w.info(i)
				if info["oldest_uncommitted_ms"] != "0" || info["commit_waits_for"] != "" || !w.hasLogged(i, "commits have resumed") {
					w.failf("node %d still shows the stall", i)
				}
			}
		})
	}
}

func TestShutdownDoesNotWaitForAStalledCommit(t *testing.T) {
	scenario(t, func(w *world) {
		leader := w.leader()
		w.want(leader, "OK", "CONFIG", "SET", "cluster-election-timeout", "20000")
		sleep(time.Second)
		defer w.kill((leader + 1) % machines)()
		w.diskStalls[(leader+2)%machines].Add(1)
		defer w.diskStalls[(leader+2)%machines].Add(-1)
		defer w.sendTo(leader, "SET", "large", strings.Repeat("x", 200_000))()
		sleep(100 * time.Millisecond)
		defer w.restart(leader, func(p *process) {
			began := time.Now()
			defer w.sendTo(leader, words("SHUTDOWN NOSAVE NOW FORCE")...)()
			if <-p.ended; time.Since(began) > testwait.Virtual(3*time.Second) {
				w.failf("SHUTDOWN NOW took %v, want at most 3 s", time.Since(began))
			}
			p.stop()
		})()
	})
}
