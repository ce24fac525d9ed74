package beside

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
	"github.com/tidwall/resp"
)

var (
	histories = flag.Int("histories", 50, "how many histories are made and checked")
	clients   = flag.Int("clients", 16, "clients of a history")
	perClient = flag.Int("programs", 3, "programs that each client runs in a history")
	restarts  = flag.Int("restarts", 25, "kill -9 and a start come after so many histories")
	patience  = flag.Duration("patience", testwait.Timeout, "how long an order is looked for; a start may take twice as long")
	triggers  = flag.Bool("triggers", false, "run a trigger on every key")
)

// TestSerial lets clients run random programs at the same time, some of which take long, fail or are killed, and finds an
// order that explains every reply. Now and then the server is killed in the middle.
func TestSerial(t *testing.T) {
	testtier.Slow(t)
	bin := proctest.Build(t)
	l := newLab(t, bin)
	began := time.Now()
	for i := range *histories {
		h := l.history(i, *restarts)
		result, info := check(h, *patience)
		if result == porcupine.Ok {
			continue
		}
		file := filepath.Join(os.TempDir(), fmt.Sprintf("serial-%d-%d.html", l.seed, i))
		_ = porcupine.VisualizePath(model(), info, file)
		for _, op := range h {
			t.Logf("%9d %9d client %2d %s -> %s", op.Call/1000, op.Return/1000, op.ClientId, op.Input, op.Output)
		}
		t.Fatalf("history %d has no serial order (%v): see %s", i, result, file)
	}
	l.count()
	t.Logf("%d histories in %.0f s; %d turns beside scripts; %d commands waited for one", *histories,
		time.Since(began).Seconds(), l.turns, l.waited)
	if l.turns < *histories/2 || l.waited < *histories/10 {
		t.Error("too little happened beside scripts to tell anything")
	}
}

// lab is the server and what the clients share.
type lab struct {
	t      *testing.T
	bin    string
	dir    string
	seed   uint64
	server *proctest.Process
	conns  []*respclient.Client

	turns, waited int // beside scripts, and for them, in all processes so far

	planted bool // the server has a bug, so its store may become corrupt
}

func newLab(t *testing.T, bin string) *lab {
	l := &lab{t: t, bin: bin, dir: t.TempDir(), seed: testseed.FirstOr(1)}
	t.Logf("-seed %d", l.seed)
	l.start()
	t.Cleanup(func() { l.server.Kill() })
	return l
}

// start reports whether the server has kept its store. Only one with a planted bug may get a new store.
func (l *lab) start() (kept bool) {
	for _, c := range l.conns {
		if c != nil {
			c.Close()
		}
	}
	l.conns = make([]*respclient.Client, *clients+1)
	var err error
	if l.server, err = proctest.Run(l.bin, "--dir", l.dir, "--appendfsync", "always", "--set", "enable-debug-command=local"); err == nil {
		err = l.server.Ready(2 * *patience)
	}
	if err != nil && l.planted && strings.Contains(err.Error(), " is corrupt: ") {
		l.t.Log("the planted bug has corrupted the store")
		l.dir = l.t.TempDir()
		l.start()
		return false
	}
	if err != nil {
		l.t.Fatal(err)
	}
	c := l.dial()
	defer c.Close()
	for _, args := range [][]string{
		{"FUNCTION", "LOAD", "REPLACE", library},
		{"FUNCTION", "LOAD", "REPLACE", cellModule},
		{"FUNCTION", "LOAD", "REPLACE", bulkLibrary},
		{"DEBUG", "SET-ASIDE-AFTER", "0"},
		{"DEBUG", "SET-BULK-THRESHOLD", "16"},
		{"CONFIG", "SET", "slowlog-log-slower-than", "0", "slowlog-max-len", "100000"},
	} {
		if _, err := c.Do(args...); err != nil {
			l.t.Fatal(err)
		}
	}
	if *triggers {
		l.watchEveryKey(c)
	}
	return true
}

func (l *lab) dial() *respclient.Client {
	c, err := respclient.Dial(context.Background(), l.server.Addr)
	if err != nil {
		l.t.Fatalf("%v\n%s", err, l.server.Log())
	}
	return c
}

// client returns the connection of a client, which is opened when it is first asked for.
func (l *lab) client(id int) *respclient.Client {
	if l.conns[id] == nil {
		l.conns[id] = l.dial()
	}
	return l.conns[id]
}

// count adds the counters of the process, which end with it.
func (l *lab) count() {
	if *triggers {
		l.checkTrigger()
	}
	l.turns += l.counter("turns_beside_scripts")
	l.waited += l.counter("commands_waited_for_script")
}

// counter returns a number of INFO stats.
func (l *lab) counter(name string) int {
	c := l.dial()
	defer c.Close()
	v, err := c.Do("INFO", "stats")
	if err != nil {
		l.t.Fatal(err)
	}
	_, after, _ := strings.Cut(v.String(), name+":")
	n, err := strconv.Atoi(after[:strings.IndexByte(after+"\r", '\r')])
	if err != nil {
		l.t.Fatalf("INFO has no %s", name)
	}
	return n
}

// ends returns the places in which programs ended at the server, by their names.
func (l *lab) ends() map[string]int {
	v, err := l.client(*clients).Do("SLOWLOG", "GET", "-1")
	if err != nil {
		l.t.Fatal(err)
	}
	entries, places := v.Array(), map[string]int{}
	for i, e := range entries { // the newest first. Commands of a script have entries of their own, ahead of the script's.
		if name := e.Array()[5].String(); places[name] == 0 {
			places[name] = len(entries) - i
		}
	}
	return places
}

// history lets all clients run their programs. The last operation reads every key. In one of so many histories as restarts
// says, the server dies in between, when it has answered some of them. The history is empty if the store was not kept.
func (l *lab) history(number, restarts int) []porcupine.Operation {
	r := rand.New(rand.NewPCG(l.seed, uint64(number)))
	crash := restarts > 0 && number%restarts == restarts-1
	if crash {
		l.count()
	}
	for _, name := range []string{"FLUSHALL", "SLOWLOG RESET"} {
		if _, err := l.client(*clients).Do(strings.Fields(name)...); err != nil {
			l.t.Fatal(err)
		}
	}
	var (
		mu       sync.Mutex
		ops      []porcupine.Operation
		wg       sync.WaitGroup
		zero     = time.Now()
		answered atomic.Int64
		killAt   int64 // so many answers; 0: never
	)
	n := *clients
	if crash {
		n = min(n, 6) // a program whose reply never came fits in many places
		killAt = 1 + r.Int64N(int64(n**perClient))
	}
	for id := range n {
		programs := make([]program, *perClient)
		for i := range programs {
			programs[i] = randomProgram(r, fmt.Sprintf("%d.%d", id, i))
		}
		c := l.client(id)
		wg.Go(func() {
			for _, p := range programs {
				call := time.Since(zero)
				out := send(c, p)
				back := int64(time.Since(zero))
				if out == unknown {
					back = math.MaxInt64
				}
				if out != failed { // a program that has failed has done nothing, and fits everywhere
					mu.Lock()
					ops = append(ops, porcupine.Operation{ClientId: id, Input: p, Call: int64(call), Output: out, Return: back})
					mu.Unlock()
				}
				if out == unknown {
					return
				}
				if answered.Add(1) == killAt {
					l.server.Kill()
				}
				if p.kills {
					send(c, program{name: "kill", steps: []step{{op: "kill"}}})
				}
			}
		})
	}
	wg.Wait()
	if crash && !l.start() {
		return nil
	}
	sortByEnd(ops, l.ends()) // after a restart, they stay as they were answered
	c := l.client(*clients)
	proctest.Await(l.t, "the cell's deadline", func() bool { return text(c.Do("CELL.DEADLINE", name(cell))) == "-" })
	all := program{name: "last", how: "multi"}
	for k := range keys {
		all.steps = append(all.steps, step{op: "get", key: k})
	}
	call := int64(time.Since(zero))
	return append(ops, porcupine.Operation{ClientId: *clients, Input: all, Call: call, Output: send(c, all), Return: int64(time.Since(zero))})
}

// send runs a program and returns its replies as program.explains expects them.
func send(c *respclient.Client, p program) string {
	requests := p.requests()
	for _, args := range requests {
		c.Send(args...)
	}
	if err := c.Flush(); err != nil {
		return unknown
	}
	var out string
	for range requests {
		v, err := c.Receive()
		if out = text(v, err); out == unknown {
			return unknown
		}
	}
	return out
}

// requests returns what a client sends for p. The reply to the last of them is that of p.
func (p program) requests() [][]string {
	list := [][]string{{"CLIENT", "SETNAME", p.name}} // for lab.ends
	switch p.how {
	case "script", "function":
		args := []string{"EVAL", script, "0"}
		if p.how == "function" {
			args = []string{"FCALL", "serial", "0"}
		}
		for _, s := range p.steps {
			args = append(args, s.op, name(s.key), s.value)
		}
		return append(list, args)
	case "multi":
		list = append(list, []string{"MULTI"})
	}
	for _, s := range p.steps {
		list = append(list, s.command())
	}
	if p.how == "multi" {
		list = append(list, []string{"EXEC"})
	}
	return list
}

func name(key int) string { return string(rune('j' + key)) }

func (s step) command() []string {
	switch {
	case s.key == cell && s.op == "get":
		return []string{"CELL.GET", name(s.key)}
	case s.key == cell && (s.op == "set" || s.op == "append"):
		return []string{"CELL." + s.op, name(s.key), s.value}
	case s.key == bulk && (s.op == "get" || s.op == "set" || s.op == "append"):
		return []string{"BULK." + s.op, name(s.key), s.value}
	case s.key == documentKey && s.op == "get":
		return []string{"JSON.RESP", name(s.key), ".v"}
	case s.key == documentKey && s.op == "set": // enough elements for the command to be preempted
		return []string{"JSON.SET", name(s.key), "$", `{"v":"` + s.value + `","pad":[` + strings.Repeat(`"0123456789abcd",`, 300) + "0]}"}
	}
	switch s.op {
	case "merge":
		return []string{"JSON.MERGE", name(s.key), "$", `{"v":"` + s.value + `"}`}
	case "set", "append":
		return []string{strings.ToUpper(s.op), name(s.key), s.value}
	case "count":
		return []string{"DBSIZE"}
	case "kill":
		return []string{"SCRIPT", "KILL", "FORCE"}
	}
	return []string{strings.ToUpper(s.op), name(s.key)}
}

// text writes a reply as program.explains expects them.
func text(v resp.Value, err error) string {
	var refused respclient.Error
	switch {
	case errors.As(err, &refused):
		return failed
	case err != nil:
		return unknown
	case v.IsNull():
		return "-"
	case v.Type() == resp.Array:
		var all []string
		for _, e := range v.Array() {
			all = append(all, text(e, nil))
		}
		return strings.Join(all, " ")
	}
	return v.String()
}
