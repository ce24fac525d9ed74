// Tests of the workloads of the pattern library: each finds the state that it needs, and leaves nothing behind.
package bench

import (
	"bytes"
	"context"
	"math"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// measured returns how many benchmarks the functions of an area have.
func measured(area string) (n int) {
	for _, lib := range scripts.Libraries() {
		for _, f := range lib.Functions {
			if lib.Name == area {
				n += len(f.Cases().Bench)
			}
		}
	}
	return n
}

func TestPatterns(t *testing.T) {
	testtier.Slow(t)
	addr := redistest.Start(t)
	for _, tt := range []struct {
		o    Options
		rows int
	}{
		{Options{Addrs: []string{addr}, Patterns: []string{"all"}}, len(patterns())},
		{Options{Addrs: []string{addr, addr}, Patterns: []string{"ratelimit"}, EvalSHA: true}, measured("ratelimit")},
	} {
		tt.o.Rounds, tt.o.Requests, tt.o.Keyspace, tt.o.Clients, tt.o.Pipeline = 1, 400, 200, 2, 8
		report, err := Run(context.Background(), tt.o)
		if err != nil {
			t.Fatal(err)
		}
		if len(report.Summary) != tt.rows {
			t.Fatalf("%d rows, want %d", len(report.Summary), tt.rows)
		}
		for _, s := range report.Summary {
			for _, st := range s.Servers {
				if st.ServerTime <= 0 || st.PerSecond <= 0 {
					t.Errorf("%s: %+v", s.Workload, st)
				}
			}
		}
		var text bytes.Buffer
		if err := report.WriteText(&text); err != nil || !strings.Contains(text.String(), "| rl_gcra | ") ||
			(len(report.Speedups) > 0) != strings.Contains(text.String(), "| geometric mean |") {
			t.Fatalf("%v\n%s", err, &text)
		}
	}
	c, err := respclient.Dial(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if v, err := c.Do("KEYS", "bench:*"); err != nil || len(v.Array()) != 0 {
		t.Errorf("left behind: %v, %v", v, err)
	}
}

// What a call meets is what its row claims: locks are there to release, half of a limiter's calls are
// admitted, jobs are there to claim, sessions over the cap are ended.
func TestPatternsMeetTheirState(t *testing.T) {
	testtier.Slow(t)
	addr := redistest.Start(t)
	c, err := respclient.Dial(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	o := Options{Addrs: []string{addr}, Patterns: []string{"all"}, Requests: 400, Keyspace: 200, Clients: 1}
	if err := o.EnsureDefaults(); err != nil {
		t.Fatal(err)
	}
	for _, want := range []struct {
		pattern string
		command []string // asked after the round, before it is cleaned up
		reply   string
	}{
		{"lock_release", []string{"EXISTS", "bench:{" + number(0) + "}:l", "bench:{" + number(399) + "}:l"}, "0"},
		{"lock_extend", []string{"EVAL", "return redis.call('PTTL', KEYS[1]) > 60000 and 1 or 0", "1", "bench:{" + number(7) + "}:l"}, "1"},
		{"rl_fixed", []string{"HGET", "bench:{" + number(0) + "}:l", "count"}, "100"},
		{"rl_sliding_log", []string{"ZCARD", "bench:{" + number(1) + "}:l"}, "100"},
		{"rl_refund", []string{"EXISTS", "bench:{" + number(9) + "}:r"}, "0"},
		{"lb_trim", []string{"ZCARD", "bench:{" + number(3) + "}:b"}, "1"},
		{"lb_remove", []string{"EXISTS", "bench:{board}"}, "0"},
		{"sess_create", []string{"ZCARD", "bench:{" + number(5) + "}:idx"}, "2"},
		{"cache_fill", []string{"HGET", "bench:{" + number(5) + "}:e", "v"}, "value"},
		{"queue_ack", []string{"EVAL", "local f = redis.call('HKEYS', KEYS[1]) table.sort(f) return table.concat(f, ' ')", "1", "bench:{q}:b"},
			"lease seq"},
		{"queue_claim", []string{"ZCARD", "bench:{q}:l"}, "400"},
		{"queue_reap", []string{"ZCARD", "bench:{q}:r"}, "400"},
		{"stock_commit", []string{"GET", "bench:{" + number(2) + "}:s"}, "98"},
		{"stock_reap", []string{"GET", "bench:{" + number(2) + "}:s"}, "100"},
	} {
		loads, err := choosePatterns([]string{want.pattern})
		if err != nil {
			t.Fatal(err)
		}
		load := loads[0]
		clean := load.clean
		asked := false
		load.clean = func(s setup) error {
			asked = true
			if v, err := c.Do(want.command...); err != nil || v.String() != want.reply {
				t.Errorf("%s: %v gives %v, %v; want %s", want.pattern, want.command, v, err, want.reply)
			}
			return clean(s)
		}
		if _, err := measure(context.Background(), o, load, addr, 0, 0, true); err != nil || !asked {
			t.Errorf("%s: %v", want.pattern, err)
		}
	}
}

func TestChoosePatterns(t *testing.T) {
	for name, want := range map[string]int{"lock": measured("lock"), "rl_gcra": 1, "lb_submit": 2, "rl_gcra,lock": 1 + measured("lock"),
		"lock,lock_release": measured("lock"), "all": len(patterns())} {
		if loads, err := choosePatterns(strings.Split(name, ",")); err != nil || len(loads) != want {
			t.Errorf("%s: %d patterns, %v", name, len(loads), err)
		}
	}
	if _, err := choosePatterns([]string{"nosuch"}); err == nil || !strings.HasPrefix(err.Error(), `unknown pattern "nosuch": use all, a library (lock, `) {
		t.Error(err)
	}
}

func TestServerTime(t *testing.T) {
	const info = "# Commandstats\r\ncmdstat_fcall:calls=4,usec=100,usec_per_call=25.00,rejected_calls=0,failed_calls=0\r\ncmdstat_fcall_ro:calls=1,usec=1,usec_per_call=1\r\n"
	all := usage{commands: parseCalls(info)}
	u := all.runTime("FCALL")
	if u != (runTotal{4, 100}) || all.runTime("") != (runTotal{5, 101}) || all.runTime("get") != (runTotal{}) || len(parseCalls("")) > 0 {
		t.Errorf("%+v", u)
	}
	if got := u.since(runTotal{calls: 2, usec: 20}); got != 40 {
		t.Errorf("%v us a call, want 40", got)
	}
	if got := u.since(runTotal{calls: 2, usec: 200}); got != 0 {
		t.Errorf("%v us after a reset", got)
	}
	if got := u.since(u); got != 0 {
		t.Errorf("%v us without a call", got)
	}
	if got := parseCPU("# CPU\r\nused_cpu_sys:1.500000\r\nused_cpu_user:0.250001\r\nused_cpu_sys_children:7.0\r\n"); got != 1_750_001 {
		t.Errorf("%v us of processor time", got)
	}
	if got := geometricMean([]float64{1, 4}); math.Abs(got-2) > 1e-9 {
		t.Errorf("geometric mean %v, want 2", got)
	}
}
