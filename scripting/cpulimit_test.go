package scripting

import (
	"strings"
	"testing"
	"time"
)

// pauseOften lets a minute pass between any two readings of the clock, in which the process does no work.
func (w *world) pauseOften() {
	var now int64
	w.ctx.Env.Nanotime = func() int64 { now += int64(time.Minute); return now }
}

const briefLoop = "for i = 1, 2e5 do end "

func TestPausesFailNoScript(t *testing.T) {
	w := newWorld(t)
	w.pauseOften()
	if got := w.do("eval", "#!lua max-runtime=1000\n"+briefLoop+"return 1", "0"); got != ":1\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestPausesFailNoLibrary(t *testing.T) {
	const source = "#!lua name=a\n" + briefLoop + "redis.register_function('f', function() return 1 end)"
	w := newWorld(t)
	w.pauseOften()
	if got := w.do("function", "load", source); got != "$1\r\na\r\n" {
		t.Errorf("FUNCTION LOAD: %q", got)
	}
	(*librarySource)(w.r).SetRow([]byte("Fa"), []byte(source)) // as at a start, and on a follower
	w.r.Changed()
	if got := w.do("fcall", "f", "0"); got != ":1\r\n" {
		t.Errorf("got %q, quarantined: %v", got, w.r.SetAside())
	}
}

func TestFirstUseOfBundledLibraryIsNotCharged(t *testing.T) {
	w := newWorld(t)
	w.r.SetBundle(func() Bundle {
		source := "#!lua name=slow\nfor i = 1, 5e7 do end redis.export{n = 1}"
		return Bundle{Libraries: []BundledLibrary{{Source: source}}}
	})
	const script = "#!lua max-runtime=20\nlocal n = redis.require('slow').n "
	if got := w.do("eval", script+briefLoop+"return n", "0"); got != ":1\r\n" {
		t.Errorf("got %q", got)
	}
	if got := w.do("eval", script+"while true do end", "0"); !strings.Contains(got, "script-max-runtime") {
		t.Errorf("got %q", got)
	}
}
