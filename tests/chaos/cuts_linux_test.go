package chaos

// Single partitions at chosen instants, which random ones rarely hit.

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/netlab"
	"github.com/evald/evald/tests/testutil/proctest"
)

func (r *run) must(n *node, args ...string) string {
	r.t.Helper()
	v, err := n.ask(args...)
	if err != nil {
		r.fail("%s: %v: %v", n.addr, args, err)
	}
	return v.String()
}

// status runs evald cluster status --check.
func status(n *node) (output string, ok bool) {
	out, err := exec.Command(*proctest.Binary, "cluster", "status", "--check", "--addr", n.addr).CombinedOutput()
	return string(out), err == nil
}

// proxied returns a connection that a follower has begun to proxy.
func (r *run) proxied(follower *node) (net.Conn, *respclient.Client) {
	nc, err := net.Dial("tcp", follower.addr)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { nc.Close() })
	c := respclient.New(nc)
	if _, err := c.Do("SET", "state", "first"); err != nil {
		r.fail("%v", err)
	}
	return nc, c
}

func TestCutFollower(t *testing.T) {
	if t.Parallel(); !netlab.Inside() {
		rerun(t, "-shards=0")
		return
	}
	r := newRun(t)
	i := slices.IndexFunc(r.nodes, func(n *node) bool { leads, _ := n.leads(); return leads })
	leader, follower := r.nodes[i], r.nodes[(i+1)%machines]
	o := r.observe()
	defer o.stop()

	// The first cuts are too short to end a connection. The write waits in the proxy's socket, for the proxy to connect, or for a leader.
	const ms = time.Millisecond
	for _, cut := range []struct {
		sends, lasts time.Duration
		connected    bool
	}{{0, 900 * ms, true}, {0, 500 * ms, false}, {1200 * ms, 1700 * ms, false}, {0, *longestCut, true}} {
		r.recovers(o, time.Minute)
		waiting, _ := r.proxied(follower)
		abandoned, _ := r.proxied(follower)
		if !cut.connected {
			var err error
			if abandoned, err = net.Dial("tcp", follower.addr); err != nil {
				t.Fatal(err)
			}
		}
		r.lab.Cut(follower.index, 0, 1, 2)
		began := time.Now()
		rest(t.Context(), cut.sends)
		_, _ = io.WriteString(abandoned, "SET state older\r\n")
		rest(t.Context(), 300*time.Millisecond)
		abandoned.Close()
		r.must(leader, "SET", "state", "newer")
		if cut.lasts == *longestCut {
			_, _ = io.WriteString(waiting, "SET other value\r\n")
			_ = waiting.SetReadDeadline(began.Add(outdated()))
			if _, err := waiting.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a proxied write, %v after the cut: %v, want a closed connection", time.Since(began), err)
			}
			if out, _ := status(leader); !strings.Contains(out, leader.addr+" cannot reach "+follower.addr) {
				t.Errorf("cluster status does not name the cut:\n%s", out)
			}
		}
		rest(t.Context(), time.Until(began.Add(cut.lasts)))
		r.lab.Heal()
		r.recovers(o, *recovery)
		rest(t.Context(), time.Until(began.Add(min(2*cut.lasts, cut.lasts+2*time.Second)+2*time.Second))) // for TCP's next attempt
		if got := r.must(leader, "GET", "state"); got != "newer" {
			t.Errorf("after a cut of %v, the value is %q: the write of a client that had left has arrived", cut.lasts, got)
		}
	}
}

// Two machines with one shard each are cut off from each other just before the source commits a slot move.
func TestCutDuringHandover(t *testing.T) {
	if t.Parallel(); !netlab.Inside() {
		rerun(t, "-shards=1")
		return
	}
	r := emptyRun(t)
	source := r.addMachine("--shards=1")
	target := r.addMachine("--shards=1", "--join", source.addr)
	r.groups, r.world.nodes = [][]*node{{source}, {target}}, []string{source.addr, target.addr}
	r.wait("the second shard does not join", func() error { _, err := target.ask("DBSIZE"); return err })
	o := r.observe()
	defer o.stop()
	r.recovers(o, time.Minute)
	id := r.must(target, "CLUSTER", "MYID")

	// Only one of them runs at a time, so the move advances by one message in each step.
	step := func(stopped, running *node) {
		stopped.signal(syscall.SIGSTOP)
		running.signal(syscall.SIGCONT)
		rest(t.Context(), 50*time.Millisecond)
	}
	var moving string
	moves := 0
	r.wait("the target does not prepare", func() error {
		step(target, source)
		// The target can prepare just after it has answered INFO. That move then ends unseen, and another slot is tried.
		if info, err := source.info(); err == nil && info["slot_moves_active"] == "0" {
			moves++
			moving = fmt.Sprint("moving", moves)
			r.must(source, "SET", moving, "value")
			slot := r.must(source, "CLUSTER", "KEYSLOT", moving)
			r.must(source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", id)
		}
		step(source, target)
		if info, err := target.info(); err != nil || info["slot_moves_in_doubt"] != "1" {
			return fmt.Errorf("%q in doubt: %w", info["slot_moves_in_doubt"], err)
		}
		return nil
	})
	began := time.Now()
	r.lab.Cut(0, 1)
	source.signal(syscall.SIGCONT)

	rest(t.Context(), outdated())
	if info, err := target.info(); err != nil || info["cluster_slots_pfail"] == "0" || info["unreachable_shards"] != "0" {
		t.Errorf("%v after the cut: cluster_slots_pfail %q, unreachable_shards %q, %v", time.Since(began), info["cluster_slots_pfail"],
			info["unreachable_shards"], err)
	}
	if out, ok := status(source); ok || !strings.Contains(out, source.addr+" cannot reach shard 1") {
		t.Errorf("cluster status --check succeeds (%v), or does not name the cut:\n%s", ok, out)
	}
	rest(t.Context(), time.Until(began.Add(*longestCut)))
	r.lab.Heal()
	healed, do := time.Now(), r.through(source)
	r.wait("the slot is not served", func() error {
		v, err := do("GET", moving)
		if err == nil && v.String() != "value" {
			r.fail("GET %s = %q after the move", moving, v.String())
		}
		return err
	})
	if took := time.Since(healed); took > *recovery {
		t.Errorf("the moving slot is served %v after the heal, want at most %v", took, *recovery)
	}
	r.recovers(o, *recovery)
	if out, ok := status(source); !ok {
		t.Errorf("cluster status --check after the heal:\n%s", out)
	}
}
