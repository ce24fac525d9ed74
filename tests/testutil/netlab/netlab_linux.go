package netlab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

const insideVariable = "NETLAB_INSIDE"

// Inside reports whether this process was started by Rerun.
func Inside() bool { return os.Getenv(insideVariable) != "" }

// Rerun runs the calling top-level test again, with the flags args, in a process that has namespaces of its own. The test fails if it
// fails there. That process has no other network, so build what it needs before.
func Rerun(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command(os.Args[0], append([]string{"-test.run=^" + t.Name() + "$", "-test.v", "-test.timeout=0"}, args...)...)
	cmd.Env = append(cmd.Environ(), insideVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET | syscall.CLONE_NEWNS,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
		Pdeathsig:   syscall.SIGKILL,
	}
	out, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Skipf("no namespaces here, so no networks to cut: %v", err)
	}
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("with %v: %v", args, err)
	}
}

// Outside is the number of the test's own namespace, from which its clients connect.
const Outside = 253

// A Lab is machines on one bridge. Any goroutine may use it.
type Lab struct {
	t    testing.TB
	pids []int                // a process in each machine's network namespace, which keeps it
	link atomic.Pointer[Link] // nil before Shape
	late atomic.Int64         // see Lateness

	mu   sync.Mutex
	undo []func()
}

// New makes n machines that reach each other. Only a process that is Inside may call it, once.
func New(t testing.TB, n int) *Lab {
	if !Inside() {
		t.Fatal("netlab.New outside of the test's namespaces")
	}
	l := &Lab{t: t}
	l.Run(Outside, "ip link set lo up")
	l.Run(Outside, "ip link add eth0 address %s type bridge", mac(Outside))
	for i := range n {
		keeper := exec.Command("sleep", "infinity")
		keeper.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
		if err := keeper.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = keeper.Process.Kill(); _ = keeper.Wait() })
		l.pids = append(l.pids, keeper.Process.Pid)
		l.Run(Outside, "ip link add veth%d type veth peer name eth0 address %s netns %d", i, mac(i), keeper.Process.Pid)
		l.Run(Outside, "ip link set veth%d master eth0 up", i)
		l.Run(i, "ip link set lo up")
		l.Run(i, "ip addr add %s/24 dev eth0", l.Host(i))
		l.Run(i, "ip link set eth0 up")
	}
	l.Run(Outside, "ip addr add %s/24 dev eth0", l.Host(Outside))
	l.Run(Outside, "ip link set eth0 up")
	return l
}

func mac(i int) string { return fmt.Sprintf("02:00:0a:07:00:%02x", i+1) }

// Host returns the IP address of a machine.
func (l *Lab) Host(i int) string { return fmt.Sprintf("10.7.0.%d", i+1) }

// Command returns a command that runs in a machine's network.
func (l *Lab) Command(i int, args ...string) *exec.Cmd {
	if i == Outside {
		return exec.Command(args[0], args[1:]...)
	}
	return exec.Command("nsenter", append([]string{"-t", fmt.Sprint(l.pids[i]), "-n", "--"}, args...)...)
}

// Run runs a command line without quotes in a machine's network. It must succeed.
func (l *Lab) Run(i int, format string, args ...any) {
	l.t.Helper()
	cmd := l.Command(i, strings.Fields(fmt.Sprintf(format, args...))...)
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("%v: %v\n%s", cmd.Args, err, out)
	}
}

// Drop loses every packet from one machine to another, by sending it to a hardware address that no machine has. The sender gets no error,
// so TCP backs off as on a real network. The opposite direction stays open.
func (l *Lab) Drop(from, to int) {
	l.Run(from, neighbour, l.Host(to), mac(Outside+1))
	l.later(func() { l.Run(from, neighbour, l.Host(to), l.nextHop(to)) })
}

// Cut drops the packets between a machine and others, in both directions.
func (l *Lab) Cut(machine int, others ...int) {
	for _, other := range others {
		if other != machine {
			l.Drop(machine, other)
			l.Drop(other, machine)
		}
	}
}

// Reject is Drop by a missing route, which the sender notices.
func (l *Lab) Reject(from, to int) {
	l.Run(from, "ip route add blackhole %s/32", l.Host(to))
	l.later(func() { l.Run(from, "ip route del blackhole %s/32", l.Host(to)) })
}

func (l *Lab) later(undo func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.undo = append(l.undo, undo)
}

// Heal lets all packets through again.
func (l *Lab) Heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, undo := range l.undo {
		undo()
	}
	l.undo = nil
}
