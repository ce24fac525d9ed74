// Package memory runs scripts that try to hold more than their limit against the built binary, and watches what the process takes.
package memory

import (
	"flag"
	"fmt"
	"os"
	"regexp"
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
	limit = 64 << 20 // script-max-memory
	// bound is what a script may add to the process: half as much again as its limit, and what the allocator and the stacks take by the way.
	bound    = limit*3/2 + 8<<20
	killGoal = 100 * time.Millisecond
)

// A machine that is busy with other things tells nothing about times.
var strict = flag.Bool("strict", false, "fail if SCRIPT KILL takes longer than 100 ms")

func text(c *respclient.Client, args ...string) string {
	v, err := c.Do(args...)
	if err != nil {
		return err.Error()
	}
	return v.String()
}

// process is the server as the system sees it.
type process struct{ dir string }

func find(t *testing.T, c *respclient.Client) process {
	t.Helper()
	m := regexp.MustCompile(`process_id:(\d+)`).FindStringSubmatch(text(c, "INFO", "server"))
	if m == nil {
		t.Fatal("INFO does not tell the process")
	}
	return process{"/proc/" + m[1] + "/"}
}

// status returns a figure of /proc/PID/status in bytes.
func (p process) status(t *testing.T, name string) int {
	t.Helper()
	b, err := os.ReadFile(p.dir + "status")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(b), name+":")
	n, err := strconv.Atoi(strings.Fields(rest)[0])
	if err != nil {
		t.Fatal(err)
	}
	return n << 10
}

// forgetPeak makes VmHWM begin anew.
func (p process) forgetPeak(t *testing.T) {
	t.Helper()
	if err := os.WriteFile(p.dir+"clear_refs", []byte("5"), 0); err != nil {
		t.Fatal(err)
	}
}

// call sends a script in the way that h asks for, and returns the reply of the script itself.
func (h hostile) call(t *testing.T, c *respclient.Client) string {
	t.Helper()
	switch h.how {
	case "multi":
		text(c, "MULTI")
		text(c, "EVAL", h.body, "0")
		return strings.Trim(text(c, "EXEC"), "[]")
	case "fcall":
		return text(c, "FCALL", "hostile", "0")
	case "custom":
		return text(c, "HOSTILE.CALL")
	}
	return text(c, "EVAL", h.body, "0")
}

func (h hostile) prepare(t *testing.T, c *respclient.Client) {
	t.Helper()
	text(c, "FUNCTION", "FLUSH")
	text(c, "DEL", "a")
	lib := "#!lua name=hostile\nlocal function body() " + h.body + " end "
	switch h.how {
	case "fcall":
		lib += "redis.register_function('hostile', body)"
	case "custom":
		lib += "redis.register_command{name='hostile.call', arity=1, callback=body}"
	default:
		return
	}
	if reply := text(c, "FUNCTION", "LOAD", lib); reply != "hostile" {
		t.Fatal(reply)
	}
}

func fill(t *testing.T, c *respclient.Client) {
	t.Helper()
	for range 20 {
		if reply := text(c, "EVAL", "local v = string.rep('x', 500) for i = 1, 10000 do redis.call('rpush', 'list', v .. i) end return 'OK'", "0"); reply != "OK" {
			t.Fatal(reply)
		}
	}
	for i := range 20 {
		text(c, "HSET", "fields", fmt.Sprint(i), strings.Repeat("x", 1e6))
	}
}

// TestScriptsStayWithinTheirLimit runs every hostile script beside a client that asks and one that listens, in memory and on disk.
func TestScriptsStayWithinTheirLimit(t *testing.T) {
	bin := proctest.Build(t)
	for name, store := range map[string]struct {
		args  []string
		bound int
	}{
		"in memory": {nil, bound},
		"on disk":   {[]string{"--in-memory=false", "--set", "script-rollback=yes"}, bound},
		// The rows that a stopped script leaves are in memory a second time until they are on disk.
		"on disk without rollback": {[]string{"--in-memory=false"}, bound + limit},
	} {
		t.Run(name, func(t *testing.T) {
			addr := proctest.Start(t, bin, append(store.args, "--set", "maxmemory=1gb", "--set", "max-unit-bytes=64mb",
				"--set", fmt.Sprint("script-max-memory=", limit),
				"--set", "busy-reply-threshold=5")...)
			c := proctest.DialClient(t, addr)
			fill(t, c)
			for _, h := range scripts {
				h.run(t, addr, c, store.bound)
			}
		})
	}
}

// run runs one script, and kills it if it is one that does not end by itself.
func (h hostile) run(t *testing.T, addr string, c *respclient.Client, bound int) {
	caller, listener := proctest.DialClient(t, addr), proctest.DialClient(t, addr)
	defer caller.Close()
	defer listener.Close()
	text(listener, "SUBSCRIBE", "news")
	text(listener, "PSUBSCRIBE", "__key*")
	text(c, "CONFIG", "SET", "notify-keyspace-events", h.events)
	h.prepare(t, c)
	text(c, "MEMORY", "PURGE")
	p := find(t, c)
	before := p.status(t, "VmRSS")
	p.forgetPeak(t)

	ended := make(chan string, 1)
	start := time.Now()
	go func() { ended <- h.call(t, caller) }()
	slowest, heard, reply := time.Duration(0), time.Duration(0), ""
	for reply == "" {
		select {
		case reply = <-ended:
			continue
		default:
		}
		asked := time.Now()
		if answer := text(c, "PING"); answer != "PONG" && !strings.HasPrefix(answer, "BUSY") {
			t.Fatalf("%s: PING: %s", h.name, answer)
		}
		slowest = max(slowest, time.Since(asked))
		if h.ends == killed && time.Since(start) > testwait.Workload(time.Second) {
			asked = time.Now()
			if answer := text(c, "SCRIPT", "KILL", "FORCE"); answer != "OK" {
				t.Fatalf("%s: SCRIPT KILL: %s", h.name, answer)
			}
			reply = <-ended
			heard = time.Since(asked)
		}
	}
	grown := p.status(t, "VmHWM") - before
	t.Logf("%-40s %4d MB in %6v, slowest PING %6v, killed in %6v", h.name, grown>>20, time.Since(start).Round(time.Millisecond),
		slowest.Round(time.Millisecond), heard.Round(time.Millisecond))
	if !strings.HasPrefix(reply, h.ends) {
		t.Errorf("%s: it ended with %.100q", h.name, reply)
	}
	if grown > bound {
		t.Errorf("%s: the process grew by %d MB, more than %d", h.name, grown>>20, bound>>20)
	}
	if *strict && heard > killGoal {
		t.Errorf("%s: SCRIPT KILL took %v", h.name, heard)
	}
}
