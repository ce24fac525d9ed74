package server

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
)

// lines collects the server's log.
type lines struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(b)
}

func (l *lines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.buf.String(), text)
}

// A command that had to wait for a script runs twice, and is told of once.
func TestCommandsThatRunAgainAreToldOfOnce(t *testing.T) {
	log := &lines{}
	s := startServer(t, func(o *Options) { o.Log = slog.New(slog.NewTextHandler(log, nil)) })
	monitor, c, tx := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
	slow := startSlow(t, s, "redis.call('SET', 'mine', 1)", "return 1")
	monitor.expect("MONITOR", "OK")
	c.send(`EVAL "redis.log(redis.LOG_WARNING, 'one line') redis.call('INCR', 'free') return redis.call('GET', 'mine')" 0`)
	tx.queue("INCR free", "GET mine")
	tx.send("EXEC")
	other := newWire(t, s.Dial())
	for strings.Contains(other.do("INFO stats"), "commands_waited_for_script:2") == false {
	}
	slow.end()
	if got := c.read(); got != `"1"` {
		t.Errorf("the script replies %s", got)
	}
	if got := tx.read(); !strings.HasSuffix(got, `"1"]`) {
		t.Errorf("EXEC replies %s", got)
	}
	other.expect("ECHO last", `"last"`)
	seen := map[string]int{}
	for {
		line := monitor.read()
		if strings.Contains(line, "last") {
			break
		}
		for _, part := range []string{"one line", "lua] \"INCR\" \"free\"", "\"INCR\" \"free\"", "\"GET\" \"mine\""} {
			if strings.Contains(line, part) {
				seen[part]++
			}
		}
	}
	want := map[string]int{"one line": 1, "lua] \"INCR\" \"free\"": 1, "\"INCR\" \"free\"": 2, "\"GET\" \"mine\"": 2}
	if fmt.Sprint(seen) != fmt.Sprint(want) {
		t.Errorf("MONITOR shows %v, want %v", seen, want)
	}
	if n := log.count("one line"); n != 1 {
		t.Errorf("the log has the script's line %d times, want once", n)
	}
}

func TestMonitorShowsWhoseScriptResumes(t *testing.T) {
	s := startServer(t, nil)
	monitor, c := newWire(t, s.Dial()), newWire(t, s.Dial())
	monitor.expect("MONITOR", "OK")
	slow := startSlow(t, s, "redis.call('SET', 'mine', 1)", "redis.call('DEL', 'mine')")
	c.expect(`EVAL "return redis.call('INCR', 'free')" 0`, "1")
	slow.end()
	c.expect("ECHO last", `"last"`)
	var client, owner string // of the last line that names one, and of the script's first command
	resumed := 0
	for line := monitor.read(); !strings.Contains(line, "last"); line = monitor.read() {
		switch words := strings.Fields(line); {
		case words[2] != "lua]":
			client = line
		case words[3] == `"resume"`:
			client, resumed = owner, resumed+1
			if !strings.Contains(owner, " "+strings.Trim(words[4], `"`)+"] ") {
				t.Errorf("%s does not name the client of %s", line, owner)
			}
		case words[3] == `"SET"`:
			owner = client
		case words[3] == `"DEL"` && client != owner, words[3] == `"INCR"` && client == owner:
			t.Errorf("%s seems to belong to %s", line, client)
		}
	}
	if resumed == 0 {
		t.Error("no script resumes")
	}
}
