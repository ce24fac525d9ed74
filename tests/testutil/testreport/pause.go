package main

// make stress PAUSE=...: stops the tests' processes at random moments, as a busy host does. Only descendants of this process are stopped.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/tests/testutil/testwait"
)

var errNothingPaused = errors.New("no process was paused: the tests are too short or start no server (raise COUNT, or use PAUSED=all)")

// A process is what /proc shows of one.
type process struct {
	pid, parent int
	args        []string
	stopped     bool
	stopPending bool // a SIGSTOP has not been delivered
}

// readProcess returns a process without parent and arguments if it has ended.
func readProcess(pid int) process {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	field := func(name string) string {
		_, rest, _ := strings.Cut(string(status), "\n"+name+":\t")
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	parent, _ := strconv.Atoi(field("PPid"))
	pending, _ := strconv.ParseUint(field("ShdPnd"), 16, 64)
	return process{pid: pid, parent: parent, args: strings.Split(string(command), "\x00"),
		stopped: strings.HasPrefix(field("State"), "T"), stopPending: pending&(1<<(syscall.SIGSTOP-1)) != 0}
}

// isServer recognizes evald, Redis and Valkey.
func (p process) isServer() bool {
	program, _, _ := strings.Cut(p.args[0], " ") // Redis appends its address
	return len(p.args) > 1 && p.args[1] == "serve" || strings.HasSuffix(program, "-server")
}

// testProcesses returns the test binaries below root, and their descendants.
func testProcesses(root int) (found []process) {
	children := map[int][]process{}
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		p := readProcess(pid)
		children[p.parent] = append(children[p.parent], p)
	}
	var visit func(parent int, belowTest bool)
	visit = func(parent int, belowTest bool) {
		for _, p := range children[parent] {
			inTest := belowTest || strings.HasSuffix(p.args[0], ".test")
			if inTest {
				found = append(found, p)
			}
			visit(p.pid, inTest)
		}
	}
	visit(root, false)
	return found
}

// suspend stops processes until resume is called. One that its test has stopped too, before or meanwhile, stays stopped.
func suspend(processes []process) (resume func()) {
	var handles []*os.Process // unlike an id, a handle cannot come to mean another process
	for _, p := range processes {
		if h, err := os.FindProcess(p.pid); err == nil && h.Signal(syscall.SIGSTOP) == nil {
			handles = append(handles, h)
		}
	}
	return func() {
		for _, h := range slices.Backward(handles) {
			if p := readProcess(h.Pid); !p.stopped || !p.stopPending { // a second SIGSTOP stays pending
				_ = h.Signal(syscall.SIGCONT) // it may have been killed
			}
			_ = h.Release()
		}
	}
}

// pauseAtRandom stops one server or all processes for about a third of the time, until ctx ends. It returns the number of pauses.
func pauseAtRandom(ctx context.Context, length time.Duration, all bool, seed int64) (pauses int) {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	for ctxtime.Sleep(ctx, testwait.Workload(length+time.Duration(random.Int64N(int64(2*length))))) {
		chosen := slices.DeleteFunc(testProcesses(os.Getpid()), func(p process) bool { return p.stopped || !all && !p.isServer() })
		if len(chosen) == 0 {
			continue
		}
		if !all {
			chosen = chosen[random.IntN(len(chosen)):][:1]
		}
		resume := suspend(chosen)
		ctxtime.Sleep(ctx, testwait.Workload(length))
		resume()
		pauses++
	}
	return pauses
}
