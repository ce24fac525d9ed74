package scripting

import (
	"fmt"
	"strings"
	"testing"
)

// endless is a small value whose reply has no end: every table has the one before twice.
const endless = "local t = {'text'} for i = 1, 100 do t = {t, t} end return t"

// Whoever wants to stop a script is heard while its reply is written, and nothing of that is left.
func TestWritingAReplyCanBeStopped(t *testing.T) {
	for _, c := range []struct {
		name, want string
		prepare    func(w *world)
	}{
		{"kill", "-" + textKilled, func(w *world) {
			w.r.Limits.BusyAfter = 1
			w.r.opt.WhileBusy = func() { _ = w.r.longest().kill(false, false) }
		}},
		{"run time", "-" + errRuntime.Error(), func(w *world) { w.r.Limits.MaxRuntime = 1 }},
		{"memory", "-" + errMemory, func(w *world) { w.r.Limits.MaxMemory = 8 << 20 }},
		{"output", "-" + errOutput.Error(), func(w *world) { w.out.Limit = 1 << 20 }},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			w.r.Limits.MaxMemory = 0
			c.prepare(w)
			if got := w.do("eval", endless, "0"); !strings.HasPrefix(got, c.want) || strings.Count(got, "\r\n") != 1 {
				t.Errorf("%.200q", got)
			}
			if c.name == "output" && (!w.out.Refused || cap(w.out.Buf) > 2<<20) {
				t.Errorf("the reply was given up at %d bytes, refused: %v", cap(w.out.Buf), w.out.Refused)
			}
		})
	}
}

// What a script holds outside of Lua counts for it, and for it alone: the next script of the same transaction begins anew.
func TestWhatAScriptHoldsCounts(t *testing.T) {
	const churn = "local v = string.rep('x', 1e5) for i = 1, ARGV[1] do redis.call('set', 'a', v) redis.call('del', 'a') end return redis.call('set', 'b', 'left')"
	for _, rollback := range []bool{false, true} {
		w := newWorld(t)
		w.r.Limits.MaxMemory, w.r.Limits.Rollback = 8<<20, rollback
		if got := w.do("eval", churn, "0", "60"); got != "+OK\r\n" {
			t.Errorf("6 MB: %q", got)
		}
		w.do("set", "b", "before")
		if got := w.do("eval", "redis.call('set', 'b', 'half') "+churn, "0", "100"); !strings.HasPrefix(got, "-"+errMemory) {
			t.Errorf("10 MB: %q", got)
		}
		if got := w.do("get", "b"); got != "$6\r\nbefore\r\n" {
			t.Errorf("rollback %v left %q", rollback, got)
		}
		w.ks.Begin(false)
		for range 3 {
			w.out.Buf = w.out.Buf[:0]
			w.ctx.Args = [][]byte{[]byte("eval"), []byte(churn), []byte("0"), []byte("60")}
			w.ctx.Spec = w.ctx.Env.Table.Lookup([]byte("eval"))
			if err := w.ctx.Spec.Do(&w.ctx); err != nil {
				t.Errorf("one of three in a unit: %v", err)
			}
		}
		w.ks.End()
	}
}

// Strings of every length come whole, whatever the buffer had room for before.
func TestLongStringsAreRepliedWhole(t *testing.T) {
	w := newWorld(t)
	for _, n := range []int{0, 1, 1000, 65 << 10, 100_000, smallReply - frame, smallReply, smallReply + 1, 3 << 20} {
		text := strings.Repeat("x", n)
		bulk := fmt.Sprintf("$%d\r\n%s\r\n", n, text)
		for script, want := range map[string]string{
			"return ARGV[1]":            bulk,
			"return {ARGV[1], ARGV[1]}": "*2\r\n" + bulk + bulk,
			"return {ok = ARGV[1]}":     "+" + text + "\r\n",
		} {
			w.out.Buf = nil
			if got := w.do("eval", script, "0", text); got != want {
				t.Errorf("%s of %d bytes: %d bytes, not %d", script, n, len(got), len(want))
			}
		}
	}
}

// Arguments that do not fit the limit end the run, with keys and arguments alike and in every kind of call.
func TestArgumentsBeyondTheLimit(t *testing.T) {
	w := newWorld(t)
	w.do("function", "load", counterLib)
	w.do("function", "load", "#!lua name=f\nredis.register_function('f', function(keys, args) return 'ran' end)")
	big := strings.Repeat("x", 4096)
	for _, limit := range []int64{1, 100, 1000, 4096} {
		w.r.Limits.MaxMemory = limit
		for _, call := range [][]string{
			{"eval", "return 'ran'", "1", big, big}, {"fcall", "f", "1", big, big}, {"ctr.add", big, big}, {"fcall", "f", "1", "key", big},
		} {
			if got := w.do(call...); !strings.HasPrefix(got, "-"+errMemory) {
				t.Errorf("%.10q under a limit of %d bytes: %.200q", call, limit, got)
			}
		}
	}
}
