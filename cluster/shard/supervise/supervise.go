// Package supervise runs the shard processes of one machine.
//
// A child reads its options from standard input, so that no secret shows in its arguments. The pipe stays open,
// and the child exits when it closes: that works on every system, however the supervisor ends.
package supervise

import (
	"cmp"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strconv"
	"syscall"
	"time"
)

// Command is the first argument of a child. The second is its index, for ps.
const Command = "serve-shard"

// A Phase is how far a child is.
type Phase int

// The phases, in order.
const (
	Down      Phase = iota
	Listening       // its ports are open, or it waits for its Raft group
	Joining         // a new shard waits for other machines, which must not hold up their rolling restart
	Ready
	Removed  // it has left the cluster, and is not restarted
	Shutdown // a client said SHUTDOWN, which stops all children
)

// A Status is a child's report.
type Status struct {
	Phase Phase
	Shard int    // -1: not known yet
	Error string // why it exits
	Final bool   // a restart cannot help, so all children stop
}

// Options say what to run.
type Options struct {
	Count     int
	Child     func(index int, served bool) any // returns its options; served: it has been ready before
	Listeners []*os.File                       // none, or one for each child
	Dir       string                           // their working directory
	Restart   bool                             // otherwise the end of one child ends all
	Log       *slog.Logger
	Changed   func([]Status) // must not keep the slice
	Stopping  func()
}

type child struct {
	process *os.Process // nil: not running
	served  bool        // it has been ready
	started time.Time
	delay   time.Duration // before the next restart
}

type supervisor struct {
	Options
	program  string
	children []child
	status   []Status
	events   chan func()
	stopping bool
	err      error
}

const (
	minDelay = 100 * time.Millisecond
	maxDelay = 10 * time.Second
)

// Run returns when all children have ended. An error in a child's first start ends all of them.
func Run(ctx context.Context, o Options) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("start the shards: %w", err)
	}
	n := o.Count
	s := &supervisor{Options: o, program: program, children: make([]child, n), status: make([]Status, n),
		events: make(chan func(), n)}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	for i := range n {
		s.status[i].Shard = -1
		s.start(i)
	}
	for done := ctx.Done(); s.active(); {
		select {
		case <-done:
			done = nil
			s.stop(nil)
		case <-hangups:
			s.signal(syscall.SIGHUP)
		case event := <-s.events:
			event()
			s.Changed(s.status)
		}
	}
	return s.err
}

func (s *supervisor) active() bool {
	for i, c := range s.children {
		if c.process != nil || !s.stopping && s.status[i].Phase != Removed {
			return true
		}
	}
	return false
}

func (s *supervisor) signal(sig os.Signal) {
	for _, c := range s.children {
		if c.process != nil {
			c.process.Signal(sig)
		}
	}
}

func (s *supervisor) stop(err error) {
	s.err = cmp.Or(s.err, err)
	if !s.stopping {
		s.stopping = true
		s.Stopping()
		s.signal(syscall.SIGTERM)
	}
}

func (s *supervisor) start(i int) {
	if s.stopping {
		return
	}
	s.children[i].started = time.Now()
	if err := s.spawn(i); err != nil {
		s.ended(i, err, true)
	}
}

func (s *supervisor) spawn(i int) error {
	reports, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer w.Close()
	cmd := exec.Command(s.program, Command, strconv.Itoa(i))
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = s.Dir, os.Stdout, os.Stderr, []*os.File{w}
	// With a single P, the collector and the store would stall the event loop for whole time slices.
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS="+strconv.Itoa(max(2, runtime.GOMAXPROCS(0)/len(s.children))))
	if s.Listeners != nil {
		cmd.ExtraFiles = append(cmd.ExtraFiles, s.Listeners[i])
	}
	options := s.Child(i, s.children[i].served)
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		reports.Close()
		return err
	}
	s.children[i].process = cmd.Process
	go func() {
		defer reports.Close()
		gob.NewEncoder(input).Encode(options) // if this fails, so does the child
		var last Status
		for d := json.NewDecoder(reports); d.Decode(&last) == nil; {
			status := last
			s.events <- func() {
				status.Shard = max(status.Shard, s.status[i].Shard) // a failed restart may not know it
				s.status[i], s.children[i].served = status, s.children[i].served || status.Phase == Ready
			}
		}
		err := cmd.Wait()
		if last.Error != "" {
			err = errors.New(last.Error)
		}
		s.events <- func() { s.ended(i, err, cmd.ProcessState.ExitCode() > 0) }
	}()
	return nil
}

// ended handles the end of a child. failed is false if a signal has ended it.
func (s *supervisor) ended(i int, err error, failed bool) {
	c, status := &s.children[i], &s.status[i]
	c.process = nil
	name := fmt.Sprint("shard ", status.Shard)
	if status.Shard < 0 {
		name = fmt.Sprint("shard process ", i)
	}
	err = fmt.Errorf("%s: %w", name, cmp.Or(err, errors.New("stopped by a signal")))
	switch {
	case status.Phase == Removed:
		s.Log.Info("Not running a shard that was removed from the cluster", "shard", status.Shard)
		return
	case failed && (s.stopping || !c.served || status.Final):
		s.stop(err)
	case s.stopping || status.Phase == Shutdown:
		s.stop(nil)
	case !s.Restart:
		s.stop(fmt.Errorf("%w. Its keys were only in memory, so all shards stop", err))
	default:
		if time.Since(c.started) > maxDelay || !failed && status.Phase == Ready {
			c.delay = 0
		}
		c.delay = min(max(2*c.delay, minDelay), maxDelay)
		s.Log.Warn("Restarting a shard", "error", err, "after", c.delay)
		time.AfterFunc(c.delay, func() { s.events <- func() { s.start(i) } })
	}
	status.Phase = Down
}

// Listener returns the child's element of Options.Listeners.
func Listener() (net.Listener, error) {
	f := os.NewFile(4, "listener")
	defer f.Close()
	return net.FileListener(f)
}

// Attach is the child's side. It reads the options, and returns the function that reports to the supervisor.
func Attach(options any) (report func(Status), err error) {
	signal.Ignore(syscall.SIGHUP) // until the log is open
	if err := gob.NewDecoder(os.Stdin).Decode(options); err != nil {
		return nil, fmt.Errorf("only evald serve --shards can start %s: %w", Command, err)
	}
	go func() {
		io.Copy(io.Discard, os.Stdin)
		os.Exit(1) // at once, so that the next supervisor finds the ports and directories free
	}()
	reports := os.NewFile(3, "supervisor")
	return func(s Status) { json.NewEncoder(reports).Encode(s) }, nil
}
