package replication

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/netlab"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TCP retransmits about 13 and 26 seconds after a loss, so the default leaves a link that relies on it down for long.
var cutTime = flag.Duration("cut", 15*time.Second, "how long TestDroppedPackets drops packets")

// TestDroppedPackets cuts a machine with two primaries off from their replicas and from the command-line tools.
func TestDroppedPackets(t *testing.T) {
	if !netlab.Inside() {
		if _, err := exec.LookPath("redis-server"); err != nil {
			t.Skip("needs redis-server on PATH")
		}
		t.Parallel()
		netlab.Rerun(t, "-binary", evald(t), "-cut", cutTime.String())
		return
	}
	const far, near = 0, netlab.Outside
	lab := netlab.New(t, 1)
	primary, redisPrimary := startInLab(t, lab, far, "7000", evald(t)), startInLab(t, lab, far, "7001", "redis-server")
	stalled := startInLab(t, lab, near, "7002", evald(t))
	type link struct {
		name             string
		primary, replica *labNode
	}
	links := []link{
		{"evald to evald", primary, startInLab(t, lab, near, "7003", evald(t))},
		{"Redis to evald", redisPrimary, startInLab(t, lab, near, "7004", evald(t))},
		{"stalled primary", stalled, startInLab(t, lab, near, "7005", evald(t))},
		{"evald to Redis", primary, startInLab(t, lab, near, "7006", "redis-server")},
	}
	for _, l := range links {
		l.replica.replicaOf(l.primary.Addr)
		l.primary.Do("SET k before")
	}
	for _, l := range links {
		proctest.Await(t, l.name, func() bool { return l.replica.Try("GET k") == "before" })
	}
	blocked := startTool(t, "cli", "--addr", primary.Addr, "BLPOP", "list", "0")
	patient := startTool(t, "cli", "--addr", stalled.Addr, "BLPOP", "list", "0")
	primary.awaitInfo("blocked_clients", "1")
	stalled.awaitInfo("blocked_clients", "1")

	check(t, proctest.Suspend(stalled.cmd.Process.Pid))
	lab.Cut(far, near)
	healAt := time.After(testwait.Workload(*cutTime))
	primary.Do("SET k during")
	redisPrimary.Do("SET k during")
	dialling := startTool(t, "backup", "--addr", primary.Addr, "--to", t.TempDir())
	<-healAt
	if got := primary.Info("connected_slaves"); got != "1" {
		t.Errorf("the primary has %s replicas during the cut, want only the Redis one", got)
	}
	for want, tool := range map[string]chan string{"is unreachable": blocked, "timed out": dialling} {
		select {
		case out := <-tool:
			if !strings.Contains(out, want) || !strings.Contains(out, "exit status") {
				t.Errorf("a tool ended with %q, want a failure with %q", out, want)
			}
		default:
			t.Errorf("a tool still waits after %v, want a failure with %q", *cutTime, want)
		}
	}
	lab.Heal()
	healed := time.Now()
	check(t, stalled.cmd.Process.Signal(syscall.SIGCONT))
	stalled.Do("SET k during")
	for _, l := range links {
		proctest.Await(t, l.name, func() bool { return l.replica.Try("GET k") == "during" })
		took := time.Since(healed)
		t.Logf("%s: current %v after the heal", l.name, took)
		// A Redis replica does not reconnect, so it depends on an option of Linux 6.15.
		if limit := 5 * time.Second; took > limit && (l.name != "evald to Redis" || kernelCapsBackoff()) {
			t.Errorf("%s took longer than %v", l.name, limit)
		}
	}
	stalled.expectInfo("sync_partial_ok", "0")
	stalled.Do("RPUSH list element")
	if out := <-patient; !strings.Contains(out, "element") {
		t.Errorf("BLPOP on a stalled server ended with %q, want the element", out)
	}
}

func kernelCapsBackoff() bool {
	_, err := os.Stat("/proc/sys/net/ipv4/tcp_rto_max_ms")
	return err == nil
}

// labNode is a server that the test reaches through a Unix socket, and so also during a cut.
type labNode struct {
	*node
	cmd *exec.Cmd
}

func startInLab(t *testing.T, lab *netlab.Lab, machine int, port, program string) *labNode {
	dir, addr := t.TempDir(), lab.Host(machine)+":"+port
	socket := filepath.Join(dir, "s")
	args := []string{program, "serve", "--addr", addr, "--dir", dir, "--set", "unixsocket=" + socket, "--set", "protected-mode=no"}
	if program == "redis-server" {
		args = []string{program, "--port", port, "--dir", dir, "--unixsocket", socket, "--protected-mode", "no",
			"--repl-diskless-sync-delay", "0"}
	}
	n := &labNode{&node{t: t}, lab.Command(machine, args...)}
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, n.cmd.Start())
	t.Cleanup(func() { n.cmd.Process.Kill(); n.cmd.Wait() })
	n.Conn = proctest.DialWhenUp(t, socket)
	n.Addr = addr
	n.Await("PONG", "PING")
	return n
}

// startTool runs a command of evald, and delivers its output and exit status.
func startTool(t *testing.T, args ...string) chan string {
	cmd, out, done := proctest.Command(evald(t), args...), new(bytes.Buffer), make(chan string, 1)
	cmd.Stdout, cmd.Stderr = out, out
	check(t, cmd.Start())
	t.Cleanup(func() { cmd.Process.Kill() })
	go func() {
		err := cmd.Wait()
		done <- fmt.Sprint(out, err)
	}()
	return done
}
