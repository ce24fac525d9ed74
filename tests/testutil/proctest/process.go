package proctest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Process is one run of `evald serve`. Its methods may be called from any goroutine, except those that take the test.
type Process struct {
	Addr string
	Done chan struct{} // closed when the process has ended

	cmd *exec.Cmd
	log logBuffer
}

// Command is exec.Command for a process that ends with the test at the latest, also if the test is killed or runs out of time and
// cleans nothing up. Only Linux can do that.
func Command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = endsWithTest()
	return cmd
}

// Run starts the binary on a free port of the loopback interface. The caller waits for it with Ready and ends it with Kill.
func Run(bin string, args ...string) (*Process, error) {
	port, release, err := ReservePort()
	if err != nil {
		return nil, err
	}
	p, err := RunAt(bin, "127.0.0.1:"+port, args...)
	if err != nil {
		release()
		return nil, err
	}
	runtime.AddCleanup(p, func(release func()) { release() }, release) // not at its end: a test may restart it at this address
	return p, nil
}

// RunAt is Run with an address of the caller's choice.
func RunAt(bin, addr string, args ...string) (*Process, error) { return runWith(nil, bin, addr, args) }

// runWith is RunAt with defaults for environment variables.
func runWith(defaults []string, bin, addr string, args []string) (*Process, error) {
	p := &Process{Addr: addr, Done: make(chan struct{})}
	p.cmd = Command(bin, append([]string{"serve", "--addr", p.Addr}, args...)...)
	p.cmd.Env = slices.Concat(defaults, os.Environ())
	p.cmd.Stdout, p.cmd.Stderr = &p.log, &p.log
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	go func() { _ = p.cmd.Wait(); close(p.Done) }()
	return p, nil
}

// Ready waits until the server has loaded its store and answers PING. login is the AUTH command that it
// asks for, if any. The error has the server's log.
func (p *Process) Ready(limit time.Duration, login ...string) error {
	var err error
	for range testwait.PollsWithin(limit) {
		if err = p.ping(login); err == nil {
			return nil
		}
		select {
		case <-p.Done:
			return fmt.Errorf("the server ended:\n%s", p.Log())
		default:
		}
	}
	return fmt.Errorf("the server does not answer: %w\n%s", err, p.Log())
}

// ping asks once. It waits a second for a server that accepts the connection and says nothing.
func (p *Process) ping(login []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Workload(time.Second))
	defer cancel()
	c, err := respclient.Dial(ctx, p.Addr)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if len(login) > 0 {
		if _, err := c.Do(login...); err != nil {
			return err
		}
	}
	if _, err = c.Do("PING"); err != nil && !strings.HasPrefix(err.Error(), "MISCONF") { // a full disk does not keep it from serving
		return err
	}
	return nil
}

// Kill ends the server as kill -9 does, and waits for its end.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill()
	<-p.Done
}

// Signal sends a signal to the server. After SIGSTOP it waits until the server has stopped.
func (p *Process) Signal(s os.Signal) {
	if err := p.cmd.Process.Signal(s); err == nil && s == syscall.SIGSTOP {
		awaitStopped(p.PID())
	}
}

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Log returns what the server has written so far.
func (p *Process) Log() string { return p.log.String() }

// AwaitLog waits until the server has logged a text.
func (p *Process) AwaitLog(tb testing.TB, text string) {
	tb.Helper()
	Await(tb, fmt.Sprintf("%q in the log of %s", text, p.Addr), func() bool { return strings.Contains(p.Log(), text) })
}

// AwaitExit waits until the server has ended, and checks that its log has the reason.
func (p *Process) AwaitExit(tb testing.TB, reason string) {
	tb.Helper()
	select {
	case <-p.Done:
	case <-time.After(testwait.Timeout):
		tb.Fatalf("%s still runs, want an exit with %q", p.Addr, reason)
	}
	if !strings.Contains(p.Log(), reason) {
		tb.Fatalf("the log of %s lacks %q:\n%s", p.Addr, reason, p.Log())
	}
}

// logBuffer is a buffer that may be read while the server writes.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
