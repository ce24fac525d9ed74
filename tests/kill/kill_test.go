// Package kill stops scripts that do not end, on the built binary, while other clients go on asking.
package kill

import (
	"context"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

const _ = testtier.SlowPackage

const (
	busy      = "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE."
	busyFn    = "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
	threshold = 5 * time.Millisecond

	bystanderGoal = 2 * time.Millisecond // p99 of a bystander's PING
	killGoal      = 20 * time.Millisecond

	// While the collector marks, no CPU is idle, and a thread can wait for one until the next scheduler tick: 4 ms with CONFIG_HZ=250.
	// A trial with a collection has this p99, and bystanderGoal as its p90.
	collectingGoal = 5 * time.Millisecond
)

func text(c *respclient.Client, args ...string) string {
	v, err := c.Do(args...)
	if err != nil {
		return err.Error()
	}
	return v.String()
}

// bystander asks until it is told to stop, and keeps how long the answers took.
type bystander struct {
	stop, done chan struct{}
	took       []time.Duration
	other      string // an answer that is neither PONG nor BUSY
}

func (b *bystander) ask(c *respclient.Client) {
	defer close(b.done)
	for {
		select {
		case <-b.stop:
			return
		default:
		}
		start := time.Now()
		reply := text(c, "PING")
		b.took = append(b.took, time.Since(start))
		if reply != "PONG" && reply != busy && reply != busyFn {
			b.other = reply
		}
	}
}

func (b *bystander) percentile(p float64) time.Duration {
	slices.Sort(b.took)
	return b.took[int(p*float64(len(b.took)-1))]
}

// trial is one hostile script.
type trial struct {
	name string
	call []string
	kill []string
	text string // that the caller's error begins with
}

// run starts the script, lets a bystander ask for a while, stops it, and returns the bystander and how long it took to stop.
func (tr trial) run(t *testing.T, addr string, length time.Duration) (*bystander, time.Duration) {
	caller, killer, asker := proctest.DialClient(t, addr), proctest.DialClient(t, addr), proctest.DialClient(t, addr)
	ended := make(chan string, 1)
	idle := text(killer, "FUNCTION", "STATS")
	go func() { ended <- text(caller, tr.call...) }()
	for reply := idle; reply == idle; reply = text(killer, "FUNCTION", "STATS") {
		select {
		case reply := <-ended:
			t.Fatalf("%s ended: %s", tr.name, reply)
		default:
		}
	}
	b := &bystander{stop: make(chan struct{}), done: make(chan struct{})}
	go b.ask(asker)
	time.Sleep(testwait.Workload(length)) // how long the bystander asks
	start := time.Now()
	if reply := text(killer, tr.kill...); reply != "OK" {
		t.Fatalf("%s: %v: %s", tr.name, tr.kill, reply)
	}
	reply := <-ended
	took := time.Since(start)
	close(b.stop)
	<-b.done
	if !strings.HasPrefix(reply, tr.text) {
		t.Errorf("%s: the caller got %q", tr.name, reply)
	}
	if b.other != "" {
		t.Errorf("%s: the bystander got %q", tr.name, b.other)
	}
	return b, took
}

// trials are all hostile scripts: those that only read by SCRIPT KILL, with writes by SCRIPT KILL FORCE, as functions by FUNCTION KILL.
func trials(t *testing.T, c *respclient.Client) (list []trial) {
	scripts := hostile()
	names := make([]string, 0, len(scripts))
	for name := range scripts {
		names = append(names, name)
	}
	sort.Strings(names)
	const killed = "ERR Script killed by user with SCRIPT KILL... script: "
	for i, name := range names {
		body := scripts[name]
		list = append(list, trial{name, []string{"EVAL", body, "0"}, []string{"SCRIPT", "KILL"}, killed},
			trial{name + ", wrote", []string{"EVAL", afterWrites + body, "0"}, []string{"SCRIPT", "KILL", "FORCE"}, killed})
		lib := fmt.Sprintf("#!lua name=lib%d\nredis.register_function('hostile%d', function() %s end)", i, i, body)
		if reply := text(c, "FUNCTION", "LOAD", lib); !strings.HasPrefix(reply, "lib") {
			t.Fatal(name, ": ", reply)
		}
		list = append(list, trial{name + ", function", []string{"FCALL", fmt.Sprint("hostile", i), "0"}, []string{"FUNCTION", "KILL"},
			killed})
	}
	return list
}

func start(t *testing.T, concurrency string) string {
	return proctest.Start(t, proctest.Build(t), "--set", fmt.Sprint("busy-reply-threshold=", threshold.Milliseconds()),
		"--set", "script-concurrency="+concurrency)
}

var strict = flag.Bool("strict", false, "run every script, for longer, and fail if it delays others or its end too long")

// TestKill stops hostile scripts and shows how long that takes, and how long others wait for their replies meanwhile. With -strict these
// times must meet the goals.
func TestKill(t *testing.T) {
	t.Run("alone", func(t *testing.T) { testKill(t, "no") })
	t.Run("beside others", func(t *testing.T) { testKill(t, "yes") })
}

func testKill(t *testing.T, concurrency string) {
	length := 10 * time.Millisecond // each script runs before it is killed
	if *strict {
		length = 300 * time.Millisecond
	}
	addr := start(t, concurrency)
	c := proctest.DialClient(t, addr)
	fill(t, c)
	all := trials(t, c)
	if !*strict {
		few := all[:0]
		for i, tr := range all {
			if i%3 == i/3%3 {
				few = append(few, tr)
			}
		}
		all = few
	}
	goal := bystanderGoal
	b := &bystander{stop: make(chan struct{}), done: make(chan struct{})}
	go b.ask(proctest.DialClient(t, addr))
	time.Sleep(testwait.Workload(5 * length))
	close(b.stop)
	<-b.done
	// Where the machine itself is slower than the goal, nothing can be told from it.
	goal = max(goal, 2*b.percentile(0.99))
	t.Logf("without a script: p50 %v, p99 %v, max %v", b.percentile(0.5), b.percentile(0.99), b.percentile(1))
	t.Logf("%-26s %8s %10s %10s %10s %10s %4s", "script", "answers", "p50", "p99", "max", "killed in", "GCs")
	for _, tr := range all {
		before := collections(t, c)
		b, took := tr.run(t, addr, length)
		collected, tail := collections(t, c)-before, goal
		if collected > 0 {
			tail = max(goal, collectingGoal)
		}
		mark := ""
		if b.percentile(0.9) > goal || b.percentile(0.99) > tail || took > killGoal {
			mark = "  SLOW"
			if *strict {
				t.Errorf("%s: p90 %v, p99 %v, killed in %v", tr.name, b.percentile(0.9), b.percentile(0.99), took)
			}
		}
		t.Logf("%-26s %8d %10v %10v %10v %10v %4d%s", tr.name, len(b.took), b.percentile(0.5).Round(time.Microsecond),
			b.percentile(0.99).Round(time.Microsecond), b.percentile(1).Round(time.Microsecond), took.Round(time.Microsecond), collected, mark)
		if got := text(c, "GET", "written") + text(c, "LLEN", "list"); got != "2000" {
			t.Fatalf("%s left something behind: %q", tr.name, got)
		}
	}
}

func collections(t *testing.T, c *respclient.Client) int {
	m := regexp.MustCompile(`cycles (\d+)`).FindStringSubmatch(text(c, "MEMORY", "MALLOC-STATS"))
	if m == nil {
		t.Fatal("MEMORY MALLOC-STATS has no count of collections")
	}
	n, _ := strconv.Atoi(m[1])
	return n
}

// fill makes the data that the scripts read.
func fill(t *testing.T, c *respclient.Client) {
	if reply := text(c, "EVAL", "for i = 1, 2000 do redis.call('rpush', 'list', 'element') end return redis.call('set', 'k', 'v')", "0"); reply != "OK" {
		t.Fatal(reply)
	}
}

// A server that runs a script ends at once by SHUTDOWN NOSAVE, whatever the script has written.
func TestShutdownWhileBusy(t *testing.T) {
	bin := proctest.Build(t)
	for _, before := range []string{"", afterWrites} {
		addr := proctest.Start(t, bin, "--set", "busy-reply-threshold=1", "--set", "script-concurrency=no")
		caller, other := proctest.DialClient(t, addr), proctest.DialClient(t, addr)
		fill(t, other)
		ended := make(chan string, 1)
		go func() { ended <- text(caller, "EVAL", before+hostile()["find"], "0") }()
		for text(other, "GET", "k") != busy {
		}
		if reply := text(other, "SHUTDOWN"); reply != busy {
			t.Errorf("SHUTDOWN: %s", reply)
		}
		text(other, "SHUTDOWN", "NOSAVE")
		if reply := <-ended; !strings.Contains(reply, "EOF") && !strings.Contains(reply, "reset") && !strings.HasPrefix(reply, "ERR Script killed") {
			t.Errorf("the caller got %q", reply)
		}
		if c, err := respclient.Dial(context.Background(), addr); err == nil {
			_, err = c.Do("PING")
			c.Close()
			if err == nil {
				t.Error("the server lives")
			}
		}
	}
}
