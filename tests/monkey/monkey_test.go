// Package monkey lets clients with random rights loose on a server: they send every command it has, scripts, libraries and transactions,
// while limits, users and the clock change and the server is killed. Oracles ask all the time whether it still does what it must.
package monkey

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var (
	minutes = flag.Float64("minutes", 0.17, "how long the monkeys play")
	race    = flag.Bool("race", false, "build the server with the race detector")
	avoid   = flag.String("avoid", "", "never send commands that match this regular expression: goes past a defect that is known")
)

func TestMonkey(t *testing.T) {
	seed := testseed.FirstOr(1)
	t.Setenv("GOTRACEBACK", "crash") // a server that hangs shows the stack of every thread
	limit := time.Second
	bin := *proctest.Binary
	switch {
	case bin == "" && *race:
		bin, limit = filepath.Join(t.TempDir(), "evald"), 10*time.Second
		build := exec.Command("go", "build", "-race", "-pgo=off", "-o", bin, "github.com/evald/evald")
		build.Env = append(os.Environ(), "CGO_ENABLED=1")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build: %v\n%s", err, out)
		}
	case bin == "":
		bin = proctest.Build(t)
	}
	known := regexp.MustCompile(*avoid)
	w := newWorld(bin, t.TempDir(), seed, limit, func(args []string) bool {
		return *avoid != "" && known.MatchString(strings.Join(args, " "))
	})
	start := time.Now()
	w.run(time.Duration(*minutes*float64(time.Minute)), 14)
	sent := 0
	for _, c := range w.clients {
		sent += c.sent
	}
	t.Logf("seed %d: %d commands in %v", seed, sent, time.Since(start).Round(time.Millisecond))
	if w.hasFinding() {
		file, err := w.write()
		log := w.proc.Log()
		t.Fatalf("%s\nlog: %s%s\nseed %d; the log and the last commands are in %s %v", w.finding, reason(log), loopAt(log), seed, file, err)
	}
}

// TestOracles plants what the oracles look for.
func TestOracles(t *testing.T) {
	bin := proctest.Build(t)
	for _, plant := range []struct {
		args []string
		want string
	}{
		{[]string{"DEBUG", "PANIC"}, "the server ended: panic"},
		{[]string{"DEBUG", "SLEEP", "20"}, "in github.com/evald/evald/server.(*debugCommand).run"},
		{[]string{"SET", "k:s1", loginMark}, "operator was shown"},
		{[]string{"DEBUG", "CLOCK", "4000000000000000"}, "BLPOP with a timeout"},
	} {
		w := newWorld(bin, t.TempDir(), 1, time.Second, func(args []string) bool { return args[0] == "DEBUG" || args[0] == "CLIENT" })
		if !w.open() {
			t.Fatal(w.finding)
		}
		w.clients = []*client{{name: "operator", login: "x", dice: w.dice(1), next: func() [][]string { return [][]string{{"GET", "k:s1"}} }, avoid: w.avoid, report: w.report}}
		planted := make(chan struct{})
		go func() {
			defer close(planted)
			if c, err := open(w.socket, ample); err == nil {
				_, _ = c.do(plant.args...)
				c.close()
			}
		}()
		w.play(20*time.Second, false)
		w.kill()
		<-planted
		if !strings.Contains(w.finding, plant.want) {
			t.Errorf("%s: found %q", plant.args, w.finding)
		}
	}
}

// The monkeys' libraries can loop when they are loaded again. That must not look like a hang.
func TestLoopingReloadIsNoHang(t *testing.T) {
	w, c := openWorld(t)
	for _, args := range [][]string{
		{"CONFIG", "SET", "script-max-runtime", "0"}, // must keep the limit for loads
		{"FUNCTION", "LOAD", "#!lua name=base\nredis.export{loop=false}"},
		{"FUNCTION", "LOAD", "#!lua name=user\nlocal base = redis.require('base') while base.loop do end redis.export{}"},
	} {
		if _, err := c.do(args...); err != nil {
			t.Fatal(err)
		}
	}
	_, err := w.ask(c, w.limit, "FUNCTION", "LOAD", "REPLACE", "#!lua name=base\nredis.export{loop=true}")
	if !refused(err) || !strings.Contains(err.Error(), "FUNCTION LOAD timeout") {
		t.Fatalf("got %v, want the load's timeout", err)
	}
}

func TestSettleWaitsForBufferedCommands(t *testing.T) {
	w, leaving := openWorld(t)
	leaving.c.Send("BLPOP", "none", "0.5")
	leaving.c.Send("SET", "last", "ran")
	leaving.c.Send("QUIT")
	if err := leaving.c.Flush(); err != nil {
		t.Fatal(err)
	}
	c := w.settle()
	if c == nil {
		t.Fatal(w.finding)
	}
	defer c.close()
	if v, err := c.do("GET", "last"); err != nil || v.String() != "ran" {
		t.Fatalf("the server is not at rest: got %q, %v", v, err)
	}
}

// openWorld starts a server without monkeys.
func openWorld(t *testing.T) (*world, *console) {
	w := newWorld(proctest.Build(t), t.TempDir(), 1, time.Second, nil)
	if !w.open() {
		t.Fatal(w.finding)
	}
	t.Cleanup(w.kill)
	c, err := open(w.socket, ample)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.close)
	return w, c
}
