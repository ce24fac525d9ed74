//go:build !luaeager

package scripting

import (
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/server/resp"
)

const summingLibrary = `#!lua name=sums
redis.register_function('sum', function(keys)
  local n = 0
  for i = 1, 200 do
    n = n + i
  end
  if keys[1] then error(n + redis.call('INCR', keys[1])) end
  return n
end)`

// compilingWorld stops the collector, because machine code does not run while that is marking.
func compilingWorld(t *testing.T) *world {
	w := newWorld(t)
	w.r.SetCompile(lua.CompileLibraries)
	if status := w.r.Info().Compiler.Status; status == "unsupported_platform" {
		t.Skip("not applicable: this platform has no compiler")
	} else if status != "active" {
		t.Skip("no machine code:", status)
	}
	percent := debug.SetGCPercent(-1)
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	runtime.GC()
	return w
}

// Rare calls would all be measured, and so never be compiled.
func TestProfileOfLoops(t *testing.T) {
	w := compilingWorld(t)
	w.ctx.Env.Nanotime = func() int64 { return 1 } // calls take no time, so each is due
	w.do("FUNCTION", "LOAD", summingLibrary)
	w.deployModule("module.command{syntax = 'M.SUM', callback = function()\nlocal n = 0\nfor i = 1, 200 do\nn = n + i\nend\nreturn n end}")
	for name, call := range map[string]string{"sum": "FCALL sum 0", "M.SUM": "M.SUM"} {
		w.do("SCRIPT", "PROFILE", name, "ON")
		for _, want := range []string{lua.OnlyHooked, "\ncompiled\r", "runs\r\n:400\r"} {
			if got := w.do(strings.Fields(call)...); got != ":20100\r\n" {
				t.Errorf("%s = %q, want 20100", call, got)
			}
			if got := w.do("SCRIPT", "PROFILE", name, "REPORT"); !strings.Contains(got, want) {
				t.Errorf("the profile of %s lacks %q: %q", name, want, got)
			}
		}
	}
}

func TestCoverageOfHotLoop(t *testing.T) {
	w := compilingWorld(t)
	w.do("SCRIPT", "COVERAGE", "ON")
	w.do("FUNCTION", "LOAD", strings.Replace(summingLibrary, "n = n + i", "if i == 190 then\nn = 1\nelseif i == 0 then\nn = 2\nend", 1))
	w.do("FCALL", "sum", "0")
	if got := w.do("SCRIPT", "COVERAGE", "REPORT"); !strings.HasSuffix(got, "missed\r\n*1\r\n:8\r\n") {
		t.Errorf("coverage = %q, want only line 8 missed", got)
	}
}

func TestReplayOfCompiledRun(t *testing.T) {
	w := compilingWorld(t)
	w.r.SetErrorLog(8, false)
	w.do("FUNCTION", "LOAD", summingLibrary)
	w.do("SCRIPT", "RECORD", "sum", "ON")
	want := w.do("FCALL", "sum", "1", "k")
	if traces := w.r.Info().Compiler.Traces; traces == 0 || !strings.Contains(want, "20101") {
		t.Fatalf("the recorded run replied %q, with %d traces", want, traces)
	}
	_, data, _ := strings.Cut(w.do("SCRIPT", "RECORDING", "1"), "\r\n")
	p, err := OpenReplay([]byte(data))
	if err != nil {
		t.Fatal(err)
	}
	var out resp.Writer
	if err := p.Run(&stepper{}, &out); err != nil || string(out.Buf) != want {
		t.Errorf("replay = %q, %v; want %q", out.Buf, err, want)
	}
}

func TestRDBCallbacksFollowLuaCompile(t *testing.T) {
	w := compilingWorld(t)
	const source = `#!lua name=m
		redis.register_module{}.type{name = 'ninechars', rdb = {version = 1, load = function() end,
			save = function() for i = 1, 200 do end end}}`
	k := &luaCodec{library: "m", typeName: "ninechars", sources: map[string]string{"m": source}, compiles: &w.r.modules.compiles}
	for _, mode := range []lua.Compile{lua.CompileNothing, lua.CompileLibraries} {
		w.r.SetCompile(mode)
		var info lua.CompilerInfo
		err := k.run(0, func(int) {}, func(_ *module.API, c *lua.Call, typ *module.Type) {
			for _, f := range typ.Callbacks() {
				if !f.IsNil() {
					c.Call1(f)
				}
			}
			info = c.State().CompilerInfo()
		})
		if err != nil || (info.Traces > 0) != (mode == lua.CompileLibraries) {
			t.Errorf("mode %d: %+v, %v", mode, info, err)
		}
	}
}
