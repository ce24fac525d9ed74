package scripting

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// profiledWorld has a clock on which only the profiler and WORK take time: a reading costs 60 ns, and `WORK us` what it says.
type profiledWorld struct {
	*world
	now int64
}

func newProfiledWorld(t *testing.T) *profiledWorld {
	w := &profiledWorld{world: newWorld(t), now: 1}
	env := w.ctx.Env
	env.Nanotime = func() int64 { w.now += 60; return w.now }
	work := func(c *command.Ctx) error {
		us, err := c.Int(1)
		w.now += 1000 * us
		c.Reply.Int(us)
		return err
	}
	env.Table = command.NewTable(command.Strings(), w.r.Commands(), []command.Spec{
		{Name: "work", Arity: 2, Do: work, Group: command.GroupServer, Since: "extension", Summary: "Takes time."}})
	return w
}

var profiledLine = regexp.MustCompile(`line\r\n:(\d+)\r\n\$4\r\nruns\r\n:(\d+)\r\n\$4\r\nusec\r\n\$\d+\r\n([^\r]+)`)

// profile calls a function once, and returns the time in us and the runs of each line.
func (w *profiledWorld) profile(name string, call ...string) (usec map[int]float64, runs map[int]int) {
	w.t.Helper()
	w.do("SCRIPT", "PROFILE", name, "ON")
	if got := w.do(call...); got[0] == '-' {
		w.t.Fatal(got)
	}
	usec, runs = map[int]float64{}, map[int]int{}
	for _, m := range profiledLine.FindAllStringSubmatch(w.do("SCRIPT", "PROFILE", name, "REPORT"), -1) {
		line, _ := strconv.Atoi(m[1])
		runs[line], _ = strconv.Atoi(m[2])
		usec[line], _ = strconv.ParseFloat(m[3], 64)
	}
	return usec, runs
}

func (w *profiledWorld) profileScript(lines ...string) (map[int]float64, map[int]int) {
	w.t.Helper()
	sha := strings.Fields(w.do("SCRIPT", "LOAD", strings.Join(lines, "\n")))[1]
	return w.profile(sha, "EVALSHA", sha, "0")
}

func TestProfileLeavesOutItsOwnTime(t *testing.T) {
	usec, runs := newProfiledWorld(t).profileScript("local s = 0", "for i = 1, 5000 do s = s + i % 7 end", "redis.call('WORK', 190)",
		"return s")
	if usec[2] > 20 || usec[3] < 190 || usec[3] > 191 || runs[2] != 5001 {
		t.Errorf("us = %v, runs = %v, want a few us and 5001 runs for the loop, and 190 us for the command", usec, runs)
	}
}

func TestProfileDoesNotSlowLibraryFunctions(t *testing.T) {
	usec, _ := newProfiledWorld(t).profileScript("local s = string.rep('a b ', 5000)", "s = s:gsub('%a', 'x')", "return 1")
	if usec[2] > 20 { // gsub takes no time on this clock, and 1 ms on a real one
		t.Errorf("the profiler has added %v us to gsub", usec[2])
	}
}

func TestProfileCountsEmptyLoops(t *testing.T) {
	_, runs := newProfiledWorld(t).profileScript("for i = 1, 100 do end", "for _ in ipairs{1, 2, 3} do end", "return 1")
	if runs[1] != 101 || runs[2] != 4 || runs[3] != 1 {
		t.Errorf("runs = %v, want 101, 4 and 1", runs)
	}
}

// What follows the return of a function belongs to its caller's line.
func TestProfileAfterAReturn(t *testing.T) {
	usec, _ := newProfiledWorld(t).profileScript("local function f()\nreturn 500\nend", "local s = string.rep('a', f()):find('a-%d')",
		"return 1")
	if usec[2] > 0.1 || usec[4] < 1 {
		t.Errorf("us = %v, want the time of find on line 4", usec)
	}
}

// The end of a slice finds a loop after its jump back, where the instruction before belongs to the previous line.
func TestProfileOfLongLoops(t *testing.T) {
	for _, loop := range []string{"for i = 1, 1e7 do\nn = n + 1\nend", "while n < 1e7 do\nn = n + 1\nend"} {
		for _, compiled := range []bool{false, true} {
			w := newProfiledWorld(t)
			if compiled {
				w.r.SetCompile(lua.CompileEverything)
			}
			usec, _ := w.profileScript("local n = 0", "n = tonumber(n)", loop, "return n")
			if usec[3] < 1000 || usec[1]+usec[2]+usec[6] > 5 {
				t.Errorf("%q, compiled %v: us = %v, want the time on line 3", loop, compiled, usec)
			}
		}
	}
}

// The line numbers of a required library are not those of the profiled one.
func TestProfileOfRequiredCode(t *testing.T) {
	w := newProfiledWorld(t)
	w.do("FUNCTION", "LOAD", "#!lua name=base\n\n\n\n\n\n\n\nredis.export{work = function() redis.call('WORK', 2000) end}")
	w.do("FUNCTION", "LOAD", "#!lua name=top\nlocal base = redis.require('base')\nredis.register_function('f', function()\n"+
		"for i = 1, 50 do\nbase.work()\nend\nend)")
	if usec, _ := w.profile("f", "FCALL", "f", "0"); usec[5] < 100_000 || usec[9] != 0 {
		t.Errorf("us = %v, want 100 ms on line 5", usec)
	}
}

func TestIdleProfileEnds(t *testing.T) {
	w := newProfiledWorld(t)
	w.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)")
	want := func(seconds int64, on int) {
		t.Helper()
		w.now += seconds * 1e9
		if got := w.do("SCRIPT", "STATS", "f"); !strings.HasSuffix(got, fmt.Sprintf("profiled\r\n:%d\r\n", on)) {
			t.Errorf("SCRIPT STATS = %q, want profiled %d", got, on)
		}
	}
	want(0, 0)
	w.do("SCRIPT", "PROFILE", "f", "ON", "IDLE", "60")
	want(50, 1)
	w.do("SCRIPT", "PROFILE", "f", "REPORT")
	want(50, 1)
	want(11, 0)
	w.do("FCALL", "f", "0")
	if p := w.r.loader.measured([]byte("f")).profile; p.measured != 0 {
		t.Error("a call is measured after the end of the profile")
	}
	for call, reply := range map[string]string{"REPORT": "is off", "ON IDLE 0": "between 1 and", "ON IDLE": "syntax",
		"OFF IDLE 5": "syntax"} {
		if got := w.do(strings.Fields("SCRIPT PROFILE f " + call)...); !strings.Contains(got, reply) {
			t.Errorf("%s = %q, want %q", call, got, reply)
		}
	}
	w.do("SCRIPT", "PROFILE", "f", "ON")
	want(1e6, 1)
}

func TestReportOfAFunctionNamedLikeAnOption(t *testing.T) {
	for _, name := range []string{"reset", "report"} {
		w := newWorld(t)
		w.r.SetErrorLog(10, false)
		w.do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('"+name+"', function() error('broken') end)")
		w.do("FCALL", name, "0")
		for range 2 {
			stats, log := w.do("SCRIPT", "STATS", name, "REPORT"), w.do("SCRIPT", "ERRORS", name, "REPORT")
			if !strings.Contains(stats, "calls\r\n:1\r\n") || !strings.Contains(stats, "histogram") || !strings.Contains(log, "broken") {
				t.Errorf("%s: STATS = %q, ERRORS = %q, want the call", name, stats, log)
			}
		}
	}
}
