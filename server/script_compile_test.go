package server

// Other clients are served while a source is compiled.

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// unusedCode is 100 KB of source that takes no time to run.
var unusedCode = "local function unused() " + strings.Repeat("f = function(a) return a end ", 3500) + "end "

func largeLibrary(name, flags string) string {
	return fmt.Sprintf("#!lua name=%s\n%s redis.register_function{function_name = '%[1]s', callback = function() return 1 end, flags = {%[3]s}}",
		name, unusedCode, flags)
}

// wantPreemptions fails unless s makes many turns for other clients during f. It makes one whenever it can.
func wantPreemptions(t *testing.T, s *Server, what string, f func()) {
	t.Helper()
	var before uint64
	s.Do(func() { s.scripts.Limits.AsideAfter, before = 0, uint64(s.stats.Preemptions) })
	f()
	s.Do(func() {
		if n := uint64(s.stats.Preemptions) - before; n < 100 {
			t.Errorf("%s was preempted %d times", what, n)
		}
	})
}

func (w *wire) mustLoad(words ...string) string {
	w.t.Helper()
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	w.sendArgs(args...)
	got := w.read()
	if strings.HasPrefix(got, "-") {
		w.t.Fatalf("%s replied %s", words[0], got)
	}
	return got
}

func TestOthersAreServedWhileCompiling(t *testing.T) {
	port := proctest.FreePort(t)
	s := startServer(t, func(o *Options) { o.Config["rest-port"], o.Config["rest-max-requests"] = port, fewRequests })
	w := newWire(t, s.Dial())
	w.expect("ACL SETUSER app on >pw ~* +@all", "OK")
	wantPreemptions(t, s, "an HTTP request", func() { newRESTClient(t, port).starts("/", `["EVAL", "`+unusedCode+`", 0]`, "200 ") })
	for _, inMulti := range []bool{false, true} {
		for _, words := range [][]string{
			{"EVAL", unusedCode, "0"},
			{"EVAL", "return type(loadstring(ARGV[1]))", "0", unusedCode},
			{"SCRIPT", "LOAD", unusedCode},
			{"FUNCTION", "LOAD", largeLibrary("plain", "")},
			{"FUNCTION", "LOAD", largeLibrary("owned", "'run-as-owner'")},
		} {
			w.expect("SCRIPT FLUSH", "OK")
			w.expect("FUNCTION FLUSH", "OK")
			wantPreemptions(t, s, fmt.Sprintf("%.20q (in MULTI: %v)", words, inMulti), func() {
				if !inMulti {
					w.mustLoad(words...)
					return
				}
				w.queue("INCR n")
				w.mustLoad(words...)
				if got := w.do("EXEC"); strings.Contains(got, "ERR") {
					t.Errorf("EXEC replied %s", got)
				}
			})
		}
	}
	w.expect("GET n", `"5"`)
	w.expect("FCALL owned 0", "1")
	w.mustLoad("FUNCTION", "LOAD", "REPLACE", "#!lua name=owned\nredis.export{}")
	wantPreemptions(t, s, "FUNCTION ROLLBACK", func() { w.expect("FUNCTION ROLLBACK owned", "1") })

	w.mustLoad("FUNCTION", "LOAD", "#!lua name=base\nredis.export{n = 1}")
	w.mustLoad("FUNCTION", "LOAD", largeLibrary("dependent", "")+" redis.require('base')")
	wantPreemptions(t, s, "the reload of a dependent", func() { w.mustLoad("FUNCTION", "LOAD", "REPLACE", "#!lua name=base\nredis.export{n = 2}") })
}

func TestFollowerServesReadsWhileCompiling(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	w, follower := c.dial(0), c.running(1)
	w.until("OK", "SET k v")
	wantPreemptions(t, follower, "the follower", func() {
		w.mustLoad("FUNCTION", "LOAD", largeLibrary("f", "'no-writes'"))
		follower.await(t, "the library", func() bool { return len(follower.scripts.RowNames(false)) > 0 && !follower.ks.HasSuspended() })
	})
}

// Each compilation may take all of script-max-memory, and could not be preempted if too many were nested.
func TestSlowCompilationWaitsForASlowScript(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["busy-reply-threshold"] = "600000" })
	w, other := newWire(t, s.Dial()), newWire(t, s.Dial())
	script := startSlow(t, s, "", "return 7")
	w.sendArgs([]byte("EVAL"), []byte(strings.Repeat(unusedCode, 5)+"return 1"), []byte("0"))
	s.await(t, "the wait", func() bool { return len(s.preempt.waits) == 1 || len(s.scripts.RowNames(true)) > 1 })
	s.Do(func() {
		if len(s.scripts.RowNames(true)) > 1 {
			t.Error("a large source was compiled beside a slow script")
		}
	})
	other.expect(`EVAL "return 2" 0`, "2")
	script.end()
	if got := w.read(); got != "1" {
		t.Errorf("EVAL replied %s, want 1", got)
	}
}
