package server

import (
	"runtime"
	"strconv"
	"sync/atomic"
	"testing"
	"time"
)

// TestClockSetBack sets the wall clock back by an hour, and starts on a store that is an hour ahead: keys expire, and time-outs end.
func TestClockSetBack(t *testing.T) {
	for _, how := range []string{"while running", "before the start"} {
		t.Run(how, func(t *testing.T) {
			s, err := New(Options{Addr: "none", Dir: t.TempDir(), Config: map[string]string{"enable-debug-command": "yes"}})
			if err != nil {
				t.Fatal(err)
			}
			if how == "before the start" { // as loading does
				s.ks.BeginTurn(time.Now().Add(time.Hour).UnixMicro())
			}
			s.Start()
			t.Cleanup(s.Close)
			w := newWire(t, s.Dial())
			if how == "while running" {
				w.do("DEBUG CLOCK STEP -3600000000")
			}
			before := instant(t, w)
			w.do("SET k v PX 20")
			for w.do("EXISTS k") == "1" { // the deadline of w ends it
			}
			if got := w.do("BLPOP nothing 0.01"); got != "(nil array)" {
				t.Error(got)
			}
			w.do("CLIENT PAUSE 10")
			if got := w.do("SET k v"); got != "OK" {
				t.Error(got)
			}
			if gone := instant(t, w) - before; gone < 36_000 || gone > int64(time.Minute/time.Microsecond) {
				t.Errorf("time went on by %d us", gone)
			}
		})
	}
}

// instant returns the server's time in us.
func instant(t *testing.T, w *wire) int64 {
	us, err := strconv.ParseInt(w.do("DEBUG CLOCK"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return us
}

// A process that pauses between reading the clock and reading a command must not count the command's TTL from before the pause.
func TestPauseBeforeARead(t *testing.T) {
	var now atomic.Int64
	now.Store(time.Now().UnixMicro())
	s, err := New(Options{Addr: "none", Clock: now.Load})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Close)
	w := newWire(t, s.Dial())
	w.expect("PING", "PONG")
	s.Do(func() {
		now.Add(time.Minute.Microseconds())
		go w.send("SET lock owner EX 10")
		for arrived := false; !arrived; runtime.Gosched() {
			s.inbox.mu.Lock()
			arrived = len(s.inbox.arrivals) > 0
			s.inbox.mu.Unlock()
		}
		s.takeInbox()
	})
	w.read()
	w.expect("PTTL lock", "10000")
}
