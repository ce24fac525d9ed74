package server

import (
	"fmt"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/evald/evald/server/internal/gctuner"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// The server is told of a cgroup that has 128 MB more than the process uses. The room for scripts shrinks with what other tests have left
// in the process: the reserve grows with the limit, and Go keeps the metadata of its largest heap.
func TestScriptsStopBelowTheCgroupLimit(t *testing.T) {
	testtier.Slow(t)
	if !proctest.InOwnProcess(t) {
		return
	}
	s := startServer(t, nil)
	debug.FreeOSMemory()
	limit := gctuner.ReadHeap().Resident + 128<<20
	s.Do(func() {
		s.gc.Root = fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, "cg/memory.max": {Data: fmt.Append(nil, limit)},
			"proc/self/mountinfo": {Data: []byte("1 2 0:2 / /cg rw - cgroup2 cgroup2 rw\n")}}
	})
	c := newWire(t, s.Dial())
	stopped := func(what, got string) {
		t.Helper()
		if !strings.Contains(got, "OOM Script stopped") || c.do("DBSIZE") != "0" {
			t.Fatalf("%s: %s, with %s keys", what, got, c.do("DBSIZE"))
		}
		if heap := gctuner.ReadHeap().InUse; heap > limit {
			t.Fatalf("%s: the heap has %d bytes, and the cgroup %d", what, heap, limit)
		}
	}
	const tables, kept = "local t = {} while true do t[#t+1] = {} end", "local s = string.rep('x', 7e7) "
	for _, code := range []string{tables, "redis.call('SET', 'k', 1) pcall(string.rep, 'x', 5e8)",
		"local s = string.rep('x', 1e6) for i = 1, 200 do redis.call('SET', i, s) end"} {
		stopped(code, c.do(`EVAL "`+code+`" 0`))
	}
	stopped("a library", c.do(`FUNCTION LOAD "#!lua name=big\nlocal s = ('x'):rep(5e8)"`))
	c.expect(`EVAL "for i = 1, 300 do string.rep('x', 1e6) end return 1" 0`, "1") // garbage is collected

	debug.FreeOSMemory()
	suspended := startSlow(t, s, kept, "return #s")
	c.untilContains("pubsub|numsub", "INFO commandstats", 1) // its string is complete
	stopped("beside a suspended script", c.do(`EVAL "`+kept+`" 0`))
	if got := suspended.end(); got != "70000000" {
		t.Error(got)
	}
	c.expect("CONFIG SET script-max-memory 0", "OK")
	stopped("without a limit", c.do(`EVAL "string.rep('x', 5e8)" 0`))
	c.expect("CONFIG SET script-max-memory 10mb", "OK")
	if got := c.do(`EVAL "` + tables + `" 0`); !strings.Contains(got, "script-max-memory") {
		t.Error(got)
	}
}
