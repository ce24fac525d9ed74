//go:build !luaeager

package scripting

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/server/resp"
)

// Its callback begins in line 7.
const countingModule = `local T = module.type{name = 'counter', fields = {'n'}}
local function hash(item)
  return module.murmur2(item, 0) % 7
end
module.command{syntax = 'M.ADD key item', callback = function(key, item)
  local v = T.create(key)
  v.n = v.n + hash(item) * hash(item) + hash(item) * hash(item) + 1
  if item == 'fail' then
    error('at ' .. v.n)
  end
  return v.n
end}`

// heat calls a command until it is compiled, and returns the last reply.
func (w *world) heat(call string) (reply string) {
	w.t.Helper()
	traces := w.r.Info().Compiler.Traces
	for range 200 {
		reply = w.do(strings.Fields(call)...)
	}
	if w.r.Info().Compiler.Traces == traces {
		w.t.Fatalf("%s was not compiled; it replied %q", call, reply)
	}
	return reply
}

// hotAndCold returns a world in which countingModule is compiled, and one that has interpreted the same calls.
func hotAndCold(t *testing.T) []*world {
	hot, cold := compilingWorld(t), newWorld(t)
	hot.deployModule(countingModule)
	cold.deployModule(countingModule)
	hot.heat("M.ADD k a")
	for range 200 {
		cold.do("M.ADD", "k", "a")
	}
	return []*world{hot, cold}
}

func TestToolsSeeCompiledCallbacksAsInterpreted(t *testing.T) {
	for name, tool := range map[string]struct {
		use  func(w *world) string
		want string
	}{
		"debugger": {func(w *world) string {
			user := &stepper{}
			w.r.debug.opt.OpenConsole = func(command.Client) (Console, error) { return user, nil }
			w.do("SCRIPT", "DEBUG", "YES")
			return fmt.Sprint(w.do("EVAL", "#!lua function=M.ADD", "0", "k", "a"), user.log)
		}, "module.murmur2"},
		"coverage": {func(w *world) string {
			w.do("SCRIPT", "COVERAGE", "ON")
			w.deployModule(countingModule + " ")
			for range 200 {
				w.do("M.ADD", "k", "a")
			}
			w.do("M.ADD", "k", "fail")
			return w.do("SCRIPT", "COVERAGE", "REPORT")
		}, ":11\r\n:13\r\n:14\r\n$6\r\nmissed\r\n*0\r\n"},
		"profiler": {func(w *world) string {
			w.ctx.Env.Nanotime = func() int64 { return 1 }
			w.do("SCRIPT", "PROFILE", "M.ADD", "ON")
			w.do("M.ADD", "k", "a")
			lines, _, _ := strings.Cut(w.do("SCRIPT", "PROFILE", "M.ADD", "REPORT"), "callback")
			return lines
		}, "line\r\n:5\r\n"},
		"tape": {func(w *world) string {
			w.r.SetErrorLog(8, false)
			w.do("SCRIPT", "RECORD", "M.ADD", "ON")
			reply := w.do("M.ADD", "k", "fail")
			_, data, _ := strings.Cut(w.do("SCRIPT", "RECORDING", "1"), "\r\n")
			var out resp.Writer
			p, err := OpenReplay([]byte(data))
			if err == nil {
				err = p.Run(&stepper{}, &out)
			}
			return fmt.Sprint(reply, "replayed: ", strings.HasPrefix(string(out.Buf), strings.TrimSpace(reply)), err)
		}, "replayed: true <nil>"},
	} {
		t.Run(name, func(t *testing.T) {
			worlds := hotAndCold(t)
			if got, want := tool.use(worlds[0]), tool.use(worlds[1]); got != want || !strings.Contains(got, tool.want) {
				t.Errorf("compiled: %q\ninterpreted: %q\nboth must have %q", got, want, tool.want)
			}
		})
	}
}

func TestProfileSaysWhyCallbacksAreInterpreted(t *testing.T) {
	w := compilingWorld(t)
	w.deployModule(countingModule + `
module.command{syntax = 'M.JOIN a', callback = function(a)
  return a .. #(a .. #(a .. #(a .. #(a .. #(a .. 1)))))
end}
module.command{syntax = 'M.ONE', callback = function() return 1 end}
module.command{syntax = 'M.TEXT a', callback = function(a) return (tostring(a)) end}`)
	expect := func(call string, calls int, want lua.Verdict) {
		t.Helper()
		words := strings.Fields(call)
		for range calls {
			w.do(words...)
		}
		cmd := w.r.loader.customCommand([]byte(words[0]))
		if got := w.r.state.Callback(cmd.lib.proto, cmd.callback); got != want {
			t.Errorf("%s after %d more calls: %+v, want %+v", call, calls, got, want)
		}
	}
	expect("M.ADD k a", 1, lua.Verdict{Line: 7, Reason: lua.NotHot})
	expect("M.JOIN a", 2000, lua.Verdict{Line: 15, Reason: "it creates a string", ReasonLine: 16})
	expect("M.ONE", 2000, lua.Verdict{Line: 18, Reason: "it is too short to gain"})
	expect("M.TEXT a", 2000, lua.Verdict{Line: 19, Reason: `it calls a function in Go ("tostring")`, ReasonLine: 19})
	w.heat("M.ADD k a")
	w.do("SCRIPT", "PROFILE", "M.ADD", "ON")
	w.expectReplies("SCRIPT PROFILE M.ADD REPORT", "callback *8 $4 line :7 $4 mode $8 compiled ")
	w.r.SetCompile(lua.CompileNothing)
	expect("M.ADD k a", 0, lua.Verdict{Line: 7, Reason: "compilation is switched off for this code by lua-compile"})
}

func TestCompiledCallbacksSeeChangedUpvalues(t *testing.T) {
	w := compilingWorld(t)
	w.deployModule(`local number, list, scale = 1, {10}, function(n) return n * 100 end
		local function nested() return function(n) number = n end end
		module.command{syntax = 'M.GET', callback = function()
			local n = 0
			for i = 1, 5 do n = number + list[1] + scale(1) end
			return n
		end}
		module.command{syntax = 'M.NUMBER', callback = function() nested()(2) end}
		module.command{syntax = 'M.LIST', callback = function() list[1] = 20 end}
		module.command{syntax = 'M.SCALE', callback = function() scale = function(n) return n * 200 end end}`)
	got := []string{w.heat("M.GET")}
	for _, change := range []string{"M.NUMBER", "M.LIST", "M.SCALE"} {
		w.do(change)
		got = append(got, w.do("M.GET"))
	}
	if want := []string{":111\r\n", ":112\r\n", ":122\r\n", ":222\r\n"}; !slices.Equal(got, want) {
		t.Errorf("replies = %q, want %q", got, want)
	}
}

func TestCompiledCallbacksSeeWhatTheHostReplaces(t *testing.T) {
	w := compilingWorld(t)
	w.deployModule(`module.command{syntax = 'M.GET', callback = function()
		local n = 0
		for i = 1, 5 do n = math.floor(math.pi) end
		return n
	end}`)
	before := w.heat("M.GET")
	w.r.state.SetField(w.r.state.Global("math").Table(), "pi", lua.Number(4))
	if after := w.do("M.GET"); before != ":3\r\n" || after != ":4\r\n" {
		t.Errorf("replies = %q and %q, want 3 and 4", before, after)
	}
}
