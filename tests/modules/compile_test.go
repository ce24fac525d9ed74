//go:build !luaeager

package modules

// The loop compiler in a server. Machine code does not run while the collector is marking, so the tests repeat a call until it has.

import (
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// count(-1) never returns.
const counting = `#!lua name=counting
local function count(to)
  local n = 0
  while n ~= to do
    n = (n + 1) % 100000
    if n == 4000 then
      n = n + 1
    end
  end
  return n
end
redis.register_function('count', function(_, args) return count(tonumber(args[1])) end)
redis.register_function('load', function(_, args) return loadstring(args[1])(args[2]) end)
local module = redis.register_module{}
local T = module.type{name = 'counted'}
module.command{syntax = 'COUNT.TO key to:integer', callback = function(key, to) T.create(key) return count(to) end}`

const countingScript = "local n, to = 0, tonumber(... or ARGV[1]) while n ~= to do n = (n + 1) % 100000 end return n"

func serveCounting(t *testing.T) conn {
	c := serve(t)
	if regexp.MustCompile("unsupported_platform|untested_go_version|executable_memory_denied").MatchString(c.Try("INFO memory")) {
		t.Skip("this system runs no machine code")
	}
	c.Want("counting", "FUNCTION LOAD", counting)
	return c
}

// compile repeats a call that counts to 5000, until the compiler has worked on it.
func (c conn) compile(line string, more ...string) {
	c.TB.Helper()
	before := c.Number("lua_compile_traces")
	proctest.Await(c.TB, "machine code for "+line, func() bool {
		c.Want("5000", line, more...)
		return c.Number("lua_compile_traces") > before
	})
}

func TestLuaCompileChoosesTheCode(t *testing.T) {
	c := serveCounting(t)
	for range 20 {
		c.Want("5000", "EVAL", countingScript, "0", "5000")
		c.Want("5000", "FCALL load 0", countingScript, "5000")
	}
	c.play("INFO => ...lua_compile_status:active...lua_compile_traces:0...\nCONFIG SET lua-compile no => OK")
	for range 20 {
		c.Want("5000", "FCALL count 0 5000")
	}
	c.play(`INFO => ...lua_compile_status:off...lua_compile_traces:0...
		CONFIG SET lua-compile yes => ERR...
		CONFIG SET lua-compile libraries => OK`)
	c.compile("FCALL count 0 5000")
	c.Want("OK", "CONFIG SET lua-compile all")
	c.compile("EVAL", countingScript, "0", "5000")
}

func TestCompiledLoopCanBeStopped(t *testing.T) {
	for kill, call := range map[string]string{"FUNCTION KILL": "FCALL count 0 ", "SCRIPT KILL": `EVAL "` + countingScript + `" 0 `} {
		c := serveCounting(t)
		other := dial(t, c.Addr)
		c.Want("OK", "CONFIG SET lua-compile all")
		c.compile(call + "5000")
		for _, mode := range []struct{ concurrency, reply string }{{"yes", "OK"}, {"no", "BUSY..."}} {
			c.Want("OK", "CONFIG SET busy-reply-threshold 1 script-concurrency", mode.concurrency)
			c.Send(call + "-1")
			proctest.Await(t, "the loop", func() bool { return !strings.Contains(other.Try("FUNCTION STATS"), "running_script nil") })
			other.Want(mode.reply, "SET unrelated 1")
			other.Want("OK", kill)
			if got := proctest.Text(c.Receive()); !strings.Contains(got, "killed") {
				t.Errorf("reply after %s = %s", kill, got)
			}
		}
		c.Want("OK", "CONFIG SET script-max-runtime 20")
		c.Want("ERR Script exceeded script-max-runtime...", call+"-1")
	}
}

func TestBreakpointInCompiledLoop(t *testing.T) {
	c := serveCounting(t)
	c.compile("FCALL count 0 5000")
	dial(t, c.Addr).play(`SCRIPT DEBUG YES => OK
		FCALL count 0 5000 => ...Stopped at...
		b 7 => ...
		c => ...Stopped at 7...
		p n => ...4000...
		c => ...endsession...`)
	c.Want("5000", "FCALL count 0 5000")
}

func TestCompiledCodeIsFreed(t *testing.T) {
	for _, call := range []string{"FCALL count 0 5000", "COUNT.TO k 5000"} {
		for line, more := range map[string][]string{"DELETE counting": nil, "FLUSH": nil, "LOAD REPLACE": {counting + " "}} {
			t.Run(call+"/"+line, func(t *testing.T) {
				c := serveCounting(t)
				c.compile(call)
				if c.Number("lua_compile_bytes") == 0 {
					t.Error("compiled code takes no bytes")
				}
				c.Try("FUNCTION "+line, more...)
				for range 200 { // cleanups run on another goroutine
					runtime.GC()
					if c.Number("lua_compile_bytes") == 0 {
						return
					}
				}
				t.Errorf("lua_compile_bytes = %v, want 0", c.Number("lua_compile_bytes"))
			})
		}
	}
}
