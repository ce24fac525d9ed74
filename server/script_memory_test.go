package server

// The memory that Lua and finished commands keep, as a client sees it.

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testheap"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Each command has fewer arguments than the one before, so it overwrites no reference to the large ones. These grow, so that no
// buffer is used twice.
func TestFinishedCommandsPinNoArguments(t *testing.T) {
	large := strings.Repeat("x", 4<<20)
	for _, name := range []string{"EXISTS", "EVAL", "MULTI", "a connection each"} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, nil)
			w := newWire(t, s.Dial())
			before := testheap.Live()
			for k := 60; k > 0; k-- {
				args := []string{"EXISTS"}
				if name == "EVAL" {
					args = []string{"EVAL", "return redis.call('EXISTS', unpack(ARGV))", "0"}
				}
				for i := range k {
					args = append(args, strconv.Itoa(i))
				}
				switch args = append(args, large[k*50_000:]); name {
				case "MULTI":
					w.expect("MULTI", "OK")
					w.call(args...)
					w.expect("EXEC", "[0]")
				case "a connection each":
					w = newWire(t, s.Dial())
					fallthrough
				default:
					if got := w.call(args...); got != "0" {
						t.Fatal(got)
					}
				}
			}
			if grown := testheap.Live() - before; grown > 20<<20 {
				t.Errorf("60 commands of 1 to 4 MB leave %d MB, want at most 20", grown>>20)
			}
		})
	}
}

func TestLuaStateCountsForMaxmemory(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.expect("CONFIG SET maxmemory 40mb maxmemory-policy allkeys-lru", "OK")
	w.load(`#!lua name=hoard
		local kept = {}
		redis.register_function('keep', function() kept[#kept + 1] = ('x'):rep(1e5) return 1 end)
		redis.register_function('clear', function() kept = {} return 1 end)`)
	for i := range 300 {
		w.expect(fmt.Sprintf("SETRANGE k%d 100000 x", i), "100001")
	}
	got, calls := "1", 0
	for ; got == "1" && calls < 400; calls++ {
		got = w.do("FCALL keep 0")
	}
	if !strings.HasPrefix(got, "-OOM library 'hoard' keeps") || calls < 200 || calls > 230 {
		t.Fatalf("call %d = %s, want a refusal at half of maxmemory", calls, got)
	}
	w.expect("SET still works", "OK")
	if state, total := w.infoNumber("used_memory_vm_functions"), w.infoNumber("used_memory_vm_total"); state < 20<<20 || total < state {
		t.Errorf("used_memory_vm_functions = %d and used_memory_vm_total = %d, want over 20 MB", state, total)
	}
	testwait.For(t, "keys to make room for the state", func() bool { return w.infoNumber("used_memory_dataset") < 20<<20 })
	w.expect("FCALL clear 0", "1")
	testwait.For(t, "the state to be counted again", func() bool { return w.infoNumber("used_memory_vm_functions") < 1<<20 })
	w.expect("FCALL keep 0", "1")
}

// Libraries that were accepted under a higher limit, or by a release without one, can exceed maxmemory by themselves.
func TestLargeLibrariesLeaveRoomForKeys(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	source := func(bytes int) string {
		return fmt.Sprintf("#!lua name=large\nlocal text = ('x'):rep(%d) redis.export{size = function() return #text end}", bytes)
	}
	w.load(source(40 << 20))
	w.load("#!lua name=code\nredis.export{text = function() return '" + strings.Repeat("x", 2<<20) + "' end}")
	if got := w.infoNumber("used_memory_vm_functions"); got < 42<<20 || w.infoNumber("used_memory") < got {
		t.Errorf("used_memory_vm_functions = %d, want 42 MB, also in used_memory", got)
	}
	w.expect("SET k v", "OK")
	w.expect("CONFIG SET maxmemory 32mb maxmemory-policy allkeys-lru", "OK")
	w.expect("SET other v", "OK")
	w.expect("DBSIZE", "2")
	w.load(source(30 << 20))
	if got := w.call("FUNCTION", "LOAD", "REPLACE", source(31<<20)); !strings.HasPrefix(got, "-OOM library 'large' keeps") {
		t.Errorf("a larger version = %s, want a refusal", got)
	}
}

// The inspection of new state is not the trigger's own work.
func TestTriggerSurvivesLargeSharedState(t *testing.T) {
	w := newWire(t, startServer(t, nil).Dial())
	w.load(`#!lua name=settings
		local all
		redis.register_function('fill', function() all = {} for i = 1, 500000 do all[i] = {i} end return 1 end)
		redis.export{get = function(i) return all[i][1] end}`)
	w.load("#!lua name=orders\nlocal s = redis.require('settings') " +
		"redis.register_trigger{name = 't', prefix = 'order:', callback = function() redis.call('INCRBY', 'sum', s.get(7)) end}")
	w.load("#!lua name=counter\nlocal s, n = redis.require('settings'), 0 redis.register_function('count', function() n = n + 1 return n end)")
	w.expect("FCALL fill 0", "1")
	w.expect("CONFIG SET trigger-max-runtime 10", "OK")
	for i := 1; i <= 3; i++ {
		w.expect("FCALL count 0", strconv.Itoa(i))
		w.expect(fmt.Sprintf("SET order:%d new", i), "OK")
	}
	w.expect("GET sum", `"21"`)
}
