package monkey

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

// world is one server after the other on the same data, and everybody who torments them.
type world struct {
	bin, dir, socket string
	seed             uint64
	limit            time.Duration // an answer that takes longer is a hang
	avoid            func(args []string) bool
	vocabulary       *vocabulary
	clients          []*client
	plays            uint64

	proc   *proctest.Process
	killed atomic.Bool // the end of proc is the test's doing

	once    sync.Once
	finding string
	found   chan struct{} // closed when there is a finding
}

func newWorld(bin, dir string, seed uint64, limit time.Duration, avoid func([]string) bool) *world {
	return &world{bin: bin, dir: dir, socket: filepath.Join(dir, "s"), seed: seed, limit: limit, avoid: avoid, found: make(chan struct{})}
}

func (w *world) dice(stream uint64) dice { return dice{rand.New(rand.NewPCG(w.seed, stream))} }

func (w *world) generator(stream uint64) *generator {
	return newGenerator(w.dice(stream), w.vocabulary, w.avoid)
}

// report notes a finding. The first one counts: the others may follow from it.
func (w *world) report(format string, args ...any) {
	w.once.Do(func() {
		w.finding = fmt.Sprintf(format, args...)
		close(w.found)
	})
}

// hangs reports a server that does not answer, and has it write its goroutines to the log.
func (w *world) hangs(what string) {
	if w.killed.Load() {
		return
	}
	w.killed.Store(true)
	w.proc.Signal(syscall.SIGQUIT)
	select {
	case <-w.proc.Done:
	case <-time.After(10 * time.Second):
	}
	w.proc.Kill()
	w.report("%s%s", what, loopAt(w.proc.Log()))
}

// loopAt names the function in which the loop was when the server wrote its goroutines, or in which it panicked.
func loopAt(log string) string {
	for stack := range strings.SplitSeq(log, "\n\n") {
		if !strings.Contains(stack, "\npanic(") && !strings.Contains(stack, "server.(*Server).turns(") {
			continue
		}
		_, after, _ := strings.Cut(stack, "\npanic(")
		for line := range strings.Lines(cmp.Or(after, stack)) {
			if strings.HasPrefix(line, "github.com/evald/") {
				return ", in " + line[:strings.LastIndexByte(line, '(')]
			}
		}
	}
	return ""
}

func (w *world) hasFinding() bool {
	select {
	case <-w.found:
		return true
	default:
		return false
	}
}

// start runs the server on the data that there is, and reports if it does not come up.
func (w *world) start() {
	os.Remove(w.socket)
	p, err := proctest.Run(w.bin, "--dir", filepath.Join(w.dir, "data"), "--unixsocket", w.socket, "--set", "requirepass="+password,
		"--set", "enable-debug-command=yes", "--set", "busy-reply-threshold=50", "--set", "script-max-memory=64mb")
	if err != nil {
		w.report("%v", err)
		return
	}
	w.proc = p
	w.killed.Store(false)
	if err := p.Ready(20*w.limit, "AUTH", password); err != nil {
		first, _, _ := strings.Cut(err.Error(), "\n")
		w.hangs(fmt.Sprintf("refused start: %s %s", first, reason(p.Log())))
	} else if err := w.limitLoads(); err != nil {
		w.report("limit the loading of libraries: %v", err)
	}
}

// limitLoads lowers the time for which a library's top level may block the server. By default that is up to 2 s, which would count as a
// hang. One command can reload several libraries, each with four times this limit.
func (w *world) limitLoads() error {
	c, err := open(w.socket, ample)
	if err != nil {
		return err
	}
	defer c.close()
	_, err = c.do("DEBUG", "SET-LOAD-TIMEOUT", fmt.Sprint(w.limit.Milliseconds()/40))
	return err
}

func (w *world) kill() {
	w.killed.Store(true)
	w.proc.Kill()
}

// open starts the first server and learns what it has. It returns false if there is a finding.
func (w *world) open() bool {
	if w.start(); w.hasFinding() {
		return false
	}
	c, err := open(w.socket, ample)
	if err == nil {
		defer c.close()
		w.vocabulary, err = learn(c)
	}
	if err != nil {
		w.report("read the command table: %v", err)
	}
	return err == nil
}

// run torments the server until the time is over or something is found.
func (w *world) run(length time.Duration, clients int) {
	deadline := time.Now().Add(length)
	if !w.open() {
		return
	}
	defer func() { w.kill() }()
	w.populate(clients)
	d := w.dice(999)
	for round := 0; time.Now().Before(deadline) && !w.hasFinding(); round++ {
		w.play(min(time.Until(deadline), time.Duration(2000+d.IntN(4000))*time.Millisecond), round%3 == 0)
		switch {
		case w.hasFinding():
		case round%3 == 0:
			w.start()
		case round%3 == 1:
			w.restart()
		default:
			w.leaks()
		}
	}
}

// populate makes the clients: two bankers, two operators, three that are hasty, and spies.
func (w *world) populate(n int) {
	for i := range n {
		g := w.generator(uint64(i))
		c := &client{name: fmt.Sprintf("spy%d", i), spy: true, dice: g.dice, next: g.step, report: w.report}
		switch i {
		case 0, 1:
			c.name, c.spy, c.next = fmt.Sprintf("banker%d", i), false, banker(g.dice)
		case 2, 3:
			c.name, c.spy = fmt.Sprintf("operator%d", i), false
			g.loops = i == 2
		case 4, 5, 6:
			c.next = hasty(g.dice)
		}
		c.login, c.avoid = loginMark+c.name, w.avoid
		w.clients = append(w.clients, c)
	}
}

// play lets everybody loose for a while; kill ends the server in the middle of it.
func (w *world) play(length time.Duration, kill bool) {
	ctx, cancel := context.WithTimeout(context.Background(), length)
	defer cancel()
	asking, stop := context.WithCancel(context.Background())
	defer stop()
	var clients, oracles sync.WaitGroup
	for _, f := range []func(context.Context){w.answers, w.expires, w.memory, w.lives} {
		oracles.Go(func() { f(asking) })
	}
	clients.Go(func() { w.keep(ctx) })
	for _, c := range w.clients {
		clients.Go(func() { c.run(ctx, w.proc.Addr) })
	}
	select {
	case <-ctx.Done():
		if kill {
			w.kill()
		}
	case <-w.found:
	}
	cancel()
	clients.Wait()
	stop()
	oracles.Wait()
}

// write stores what is known about the finding in a file.
func (w *world) write() (string, error) {
	f, err := os.CreateTemp("", fmt.Sprintf("evald-monkey-%d-*.txt", w.seed))
	if err != nil {
		return "", err
	}
	fmt.Fprintf(f, "%s\nseed %d\n\n== log of the server\n%s\n", w.finding, w.seed, w.proc.Log())
	for _, c := range w.clients {
		c.history(f)
	}
	return f.Name(), f.Close()
}
