package server

// Top-level tables are constants until a call changes one.

import (
	"strings"
	"testing"
)

// With the argument "slow", a function waits in the middle until a client subscribes to "go".
const unitsLibrary = `#!lua name=units
local module, UNIT = redis.register_module{}, {EX = 1000, PX = 1}
local function pause(how) if how == 'slow' then ` + untilGo + ` end end
local function get(_, args) local before = UNIT.EX pause(args[1]) return {before, UNIT.EX} end
redis.export{get = get, set = function(n) UNIT.EX = n end}
redis.register_function('get', get)
module.command{syntax = 'UNIT.GET', callback = function() return get(nil, {}) end}
redis.register_function('double', function(_, args)
  local old, calls = UNIT.EX, redis.call('INCR', 'calls')
  pause(args[1])
  UNIT.EX = 'half'
  pause(args[2])
  UNIT.EX = 2 * old
  return calls
end)`

// startUnits returns a server with that library, and a client whose call has been preempted.
func startUnits(t *testing.T, call string) (*wire, *slowScript) {
	s := startServer(t, nil)
	w, slow := newWire(t, s.Dial()), &slowScript{newWire(t, s.Dial()), s}
	w.load(unitsLibrary)
	slow.send(call)
	running := "duration_ms"
	if strings.HasPrefix(call, "EVAL") {
		running = "BUSY"
	}
	newWire(t, s.Dial()).untilContains(running, "FUNCTION STATS", 1)
	return w, slow
}

// expectWait sends a call that must wait for the script, and ends that script. It returns the script's reply.
func (p *slowScript) expectWait(w *wire, call string) string {
	p.t.Helper()
	w.send(call)
	newWire(p.t, p.s.Dial()).untilContains("commands_waited_for_script:1", "INFO", 1)
	return p.end()
}

func TestConstantsAreReadBesideAScript(t *testing.T) {
	for _, call := range []string{`EVAL "` + untilGo + `" 0`, "FCALL get 0 slow", "FCALL double 0 slow"} {
		w, slow := startUnits(t, call)
		for _, read := range []string{"FCALL get 0", "UNIT.GET", `EVAL "return redis.require('units').get(nil, {})" 0`} {
			w.expect(read, "[1000 1000]")
		}
		if got := w.do("FCALL lb_top 2 board board:info 10"); strings.Contains(got, "BUSY") {
			t.Errorf("a bundled function with constant tables = %s beside %s", got, call)
		}
		slow.end()
	}
}

func TestFirstChangeOfAConstantWaitsForAScript(t *testing.T) {
	const setter = `#!lua name=setter\nredis.require('units').set(2000) redis.export{}`
	for name, c := range map[string]struct{ call, reply string }{
		"function":       {"FCALL double 0", "1"}, // the first attempt's INCR is undone
		"script":         {`EVAL "redis.require('units').set(2000) return 1" 0`, "1"},
		"top-level code": {`FUNCTION LOAD "` + setter + `"`, `"setter"`},
	} {
		t.Run(name, func(t *testing.T) {
			w, slow := startUnits(t, "FCALL get 0 slow")
			if got := slow.expectWait(w, c.call); got != "[1000 1000]" {
				t.Errorf("the preempted function has read %s, want [1000 1000]", got)
			}
			w.reads(c.reply)
			w.expect("FCALL get 0", "[2000 2000]")
		})
	}
}

func TestFirstChangeOfAConstantIsNotSeenHalfDone(t *testing.T) {
	for _, read := range []string{"FCALL get 0", "UNIT.GET", `EVAL "return redis.require('units').get(nil, {})" 0`} {
		w, slow := startUnits(t, "FCALL double 0 fast slow")
		if got := slow.expectWait(w, read); got != "1" {
			t.Errorf("the function that changes the table = %s, want 1", got)
		}
		w.reads("[2000 2000]")
	}
}

func TestTwoFirstChangesOfAConstantAreOrdered(t *testing.T) {
	w, slow := startUnits(t, `EVAL "local u = redis.require('units') local old = u.get(nil, {'slow'})[1] u.set(old + 1)" 0`)
	slow.expectWait(w, "FCALL double 0")
	w.reads("1")
	w.expect("FCALL get 0", "[2002 2002]")
}
