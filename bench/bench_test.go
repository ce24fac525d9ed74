// Tests of the generator: its encoder, both of its drivers against a small server, and every workload
// against a real redis-server.
package bench

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

func TestTemplate(t *testing.T) {
	tmpl := newTemplate([]arg{text("SET"), {"k:", inOrder, 0, ""}, text("v"), {"", random, 10, ""}}, 3)
	b := append([]byte(nil), tmpl.bytes...)
	var counter atomic.Int64
	counter.Store(998)
	src := numbers{rng: rand.New(rand.NewPCG(1, 2)), counter: &counter}
	tmpl.fill(b, 3, &src)
	tmpl.fill(b, 2, &src) // a short batch leaves no digits of the long one behind
	r := resp.NewReader(bytes.NewReader(tmpl.batch(b, 2)))
	for i := range 2 {
		v, _, err := r.ReadValue()
		if err != nil {
			t.Fatal(err)
		}
		a := v.Array()
		if len(a) != 4 || a[0].String() != "SET" || a[1].String() != fmt.Sprintf("k:%012d", 1001+i) || a[2].String() != "v" || a[3].Integer() > 9 || len(a[3].String()) != digits {
			t.Fatalf("request %d: %v", i, a)
		}
	}
	if _, _, err := r.ReadValue(); err == nil {
		t.Fatal("a batch of 2 has more than 2 requests")
	}
	if n := testing.AllocsPerRun(100, func() { tmpl.fill(b, 3, &src) }); n != 0 {
		t.Fatalf("%v allocations a batch", n)
	}
}

// serve answers each request of each connection with what reply returns for it; "" closes the connection, "stall" never
// answers. It ends with the test.
func serve(t *testing.T, reply func(n int, cmd []resp.Value) string) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	quit := make(chan struct{})
	t.Cleanup(func() { close(quit); ln.Close() })
	var count atomic.Int64
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				in := bufio.NewReader(conn)
				r, w := resp.NewReader(in), bufio.NewWriter(conn)
				for {
					v, _, err := r.ReadValue()
					if err != nil {
						return
					}
					s := reply(int(count.Add(1)), v.Array())
					if s == "" {
						return
					}
					if s == "stall" {
						<-quit
						return
					}
					io.WriteString(w, s)
					if in.Buffered() == 0 {
						w.Flush()
					}
				}
			}()
		}
	}()
	return ln.Addr().String()
}

// drivers are the two ways to run a round: the platform's own and the portable one.
var drivers = map[string]func(*driver, context.Context) error{"own": (*driver).run, "goroutines": (*driver).runGoroutines}

func newDriver(addr string, requests, clients, pipeline int) *driver {
	o := Options{Dial: dialPlain, Requests: requests, Clients: clients, Pipeline: pipeline, Timeout: testwait.Timeout}
	return roundDriver(o, addr, []arg{text("ECHO"), {"", inOrder, 0, ""}}, 0, 0)
}

func TestDriver(t *testing.T) {
	for name, run := range drivers {
		for _, tt := range []struct{ requests, clients, pipeline int }{{1, 1, 1}, {1, 50, 16}, {1000, 50, 1}, {1003, 7, 16}, {5000, 3, 1000}} {
			t.Run(fmt.Sprintf("%s/%v", name, tt), func(t *testing.T) {
				seen := make([]atomic.Int32, tt.requests)
				addr := serve(t, func(_ int, cmd []resp.Value) string {
					seen[cmd[1].Integer()].Add(1)
					return "*2\r\n+x\r\n$12\r\n" + cmd[1].String() + "\r\n"
				})
				d := newDriver(addr, tt.requests, tt.clients, tt.pipeline)
				if err := run(d, context.Background()); err != nil {
					t.Fatal(err)
				}
				for i := range seen {
					if n := seen[i].Load(); n != 1 {
						t.Fatalf("request %d was sent %d times", i, n)
					}
				}
				if d.hist.TotalCount() != int64(tt.requests) || d.done.Load() != int64(tt.requests) || d.elapsed <= 0 {
					t.Fatalf("%d latencies, %d done in %v", d.hist.TotalCount(), d.done.Load(), d.elapsed)
				}
			})
		}
	}
}

// A declared error excuses only the call that declares it, wherever that stands in a pipeline.
func TestDeclaredErrors(t *testing.T) {
	addr := serve(t, func(_ int, cmd []resp.Value) string { return "-" + cmd[1].String() + "\r\n" })
	o := Options{Dial: dialPlain, Requests: 1000, Clients: 3, Pipeline: 7, Timeout: testwait.Timeout, CountErrors: true}
	for i, text := range []string{"TAKEN by ann", "ERR TAKEN", "TAKEN_NOT", "ERR in line 1", "TAKEN too"} {
		o.Calls = append(o.Calls, Call{Args: []string{"ECHO", text}, Errors: []string{"TAKEN", "ERR"}})
		o.Replay = append(o.Replay, Recorded{Call: i, Args: o.Calls[i].Args})
	}
	o.Calls[4].Errors = nil
	for name, run := range drivers {
		d := roundDriver(o, addr, []arg{text("ECHO")}, 0, 0)
		d.mix = &replayer{requests: o.Replay}
		if err := run(d, t.Context()); err != nil || d.declared != 400 || d.errors != 600 {
			t.Errorf("%s: %d declared and %d other errors, %v; want 400 and 600", name, d.declared, d.errors, err)
		}
	}
}

// One thread cannot run for longer than the round lasts, however short that is.
func TestGeneratorCPUShare(t *testing.T) {
	addr := serve(t, func(int, []resp.Value) string { return "+OK\r\n" })
	for range 50 {
		d := newDriver(addr, 4, 4, 1)
		if err := d.run(context.Background()); err != nil || d.busy > 1.05 {
			t.Fatalf("the generator used %.0f%% of its thread in %v: %v", 100*d.busy, d.elapsed, err)
		}
	}
}

func TestDriverLargeBatch(t *testing.T) {
	testtier.Slow(t)
	// More than the sockets' buffers hold, both ways at once: neither side may wait for the other for ever.
	big := strings.Repeat("x", 40_000)
	for name, run := range drivers {
		t.Run(name, func(t *testing.T) {
			addr := serve(t, func(_ int, cmd []resp.Value) string { return "$40000\r\n" + big + "\r\n" })
			d := newDriver(addr, 2000, 2, 500)
			d.tmpl = newTemplate([]arg{text("ECHO"), text(big)}, 500)
			if err := run(d, context.Background()); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestDriverFailures(t *testing.T) {
	tests := []struct {
		name  string
		reply func(n int, cmd []resp.Value) string
		want  string
	}{
		{"errors", func(n int, _ []resp.Value) string {
			if n%10 == 0 {
				return "-ERR tenth\r\n"
			}
			return "+OK\r\n"
		}, "10 of 100 replies are errors, the first: ERR tenth"},
		{"closed", func(n int, _ []resp.Value) string { return strings.Repeat("+OK\r\n", min(1, max(0, 50-n))) }, ""},
		{"too many", func(int, []resp.Value) string { return "+OK\r\n+OK\r\n" }, "more replies than requests"},
		{"not RESP", func(int, []resp.Value) string { return "HTTP/1.1 400 Bad Request\r\n" }, "unknown type 'H'"},
		{"long line", func(int, []resp.Value) string { return "+" + strings.Repeat("x", readBuffer) }, "line of more than"},
		{"stalled", func(int, []resp.Value) string { return "stall" }, errStalled.Error()},
	}
	for name, run := range drivers {
		for _, tt := range tests {
			t.Run(name+"/"+tt.name, func(t *testing.T) {
				d := newDriver(serve(t, tt.reply), 100, 5, 1)
				if tt.name == "stalled" {
					d.timeout = 150 * time.Millisecond
				}
				if err := run(d, context.Background()); err == nil || !strings.Contains(err.Error(), tt.want) {
					t.Fatalf("got %v, want %q", err, tt.want)
				}
			})
		}
		t.Run(name+"/cancelled", func(t *testing.T) {
			ctx, cancel := context.WithCancel(context.Background())
			d := newDriver(serve(t, func(int, []resp.Value) string { cancel(); return "stall" }), 100, 5, 1)
			if err := run(d, ctx); !errors.Is(err, context.Canceled) {
				t.Fatalf("got %v", err)
			}
		})
	}
}

func TestOptions(t *testing.T) {
	for _, tt := range []struct {
		o    Options
		want string
	}{
		{Options{}, "no server"},
		{Options{Addrs: []string{"a"}, Clients: -1}, "clients is -1, want 1 to 10000"},
		{Options{Addrs: []string{"a"}, Pipeline: 20000}, "pipeline is 20000"},
		{Options{Addrs: []string{"a"}, Workloads: []string{"gte"}}, `unknown workload "gte": use a Lua file or one of lock_release, sliding_window,`},
	} {
		if _, err := Run(context.Background(), tt.o); err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%+v: got %v, want %q", tt.o, err, tt.want)
		}
	}
	o := Options{Addrs: []string{"a", "b"}}
	if err := o.EnsureDefaults(); err != nil || o.Rounds != 5 || o.Clients != 50 || o.Requests != 100000 {
		t.Errorf("defaults: %+v, %v", o, err)
	}
}

func TestSummarise(t *testing.T) {
	r := &Report{Addrs: []string{"a", "b", "c"}}
	for round, rates := range [][3]float64{{10, 5, 20}, {40, 8, 30}, {20, 4, 10}} {
		for server, rate := range rates {
			stats := Stats{PerSecond: rate, P50: 1000 / rate, CPU: 100 / rate, ServerTime: 10 / rate}
			r.Results = append(r.Results, roundOf(server, round+1, stats))
		}
	}
	summarise(r)
	s := r.Summary[0]
	if len(r.Summary) != 1 || s.Servers[0].PerSecond != 20 || s.Servers[1].PerSecond != 5 || len(s.Ratios) != 2 ||
		s.Ratios[0].PerSecond != 4 || !near(s.Ratios[0].P50, 0.25) || s.Ratios[0].CPU != 0.25 || s.Ratios[1].PerSecond != 1 {
		t.Fatalf("got %+v", r.Summary)
	}
	if m := medians([]Stats{{P50: 1}, {P50: 4}}); m.P50 != 2.5 {
		t.Fatalf("median of two: %v", m.P50)
	}
	var text, patterns, js bytes.Buffer
	if err := r.WriteText(&text); err != nil || !regexp.MustCompile(`get +ratio to b +4.00x`).MatchString(text.String()) {
		t.Fatalf("%v\n%s", err, &text)
	}
	r.Patterns = true
	if err := r.WriteText(&patterns); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| function | us, a | us, b | faster | us, c | faster | calls/s, a | calls/s, b | faster | calls/s, c | faster |\n" +
			"|---|---|---|---|---|---|---|---|---|---|---|\n" +
			"| get | 0.50 | 2.00 | 4.00x | 0.50 | 1.00x | 20 | 5 | 4.00x | 20 | 1.00x |\n" +
			"| geometric mean | | | 4.00x | | 1.00x | | | 4.00x | | 1.00x |\n",
		"Smallest speedups over b: get 4.00x.",
	} {
		if !strings.Contains(regexp.MustCompile(` \(.*?\)`).ReplaceAllString(patterns.String(), ""), want) { // see TestRatioText
			t.Errorf("got\n%s\nwant\n%s", &patterns, want)
		}
	}
	var back Report
	if err := errors.Join(r.WriteJSON(&js), json.Unmarshal(js.Bytes(), &back)); err != nil || back.Summary[0].Ratios[0].PerSecond != 4 {
		t.Fatalf("%v\n%s", err, &js)
	}
}

// TestWorkloads runs every workload on a real server, twice in turn, and checks that each did what it says.
func TestWorkloads(t *testing.T) {
	testtier.Slow(t)
	addr := redistest.Start(t)
	other := redistest.Start(t)
	var steps atomic.Int64
	report, err := Run(context.Background(), Options{
		Addrs: []string{addr, other}, Workloads: []string{"all"}, Rounds: 2, Warmup: true, Keep: true,
		Requests: 2000, Keyspace: 500, Clients: 5, Pipeline: 4, Progress: func(string, int, int) { steps.Add(1) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Results) != 2*2*len(Names()) || len(report.Summary) != len(Names()) {
		t.Fatalf("%d results, %d summaries", len(report.Results), len(report.Summary))
	}
	for _, s := range report.Summary {
		for _, st := range s.Servers {
			if st.PerSecond <= 0 || st.CPU <= 0 || st.P50 <= 0 || st.P99 < st.P50 || st.P999 < st.P99 || st.Max < st.P999 {
				t.Errorf("%s: %+v", s.Workload, st)
			}
		}
	}
	if steps.Load() == 0 {
		t.Error("no progress was reported")
	}
	c, err := respclient.Dial(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for want, cmd := range map[string][]string{
		"0": {"EXISTS", "bench:lock:" + number(0), "bench:lock:" + number(1999), "bench:mutex:" + number(1999)}, // every lock was released
		// Each of the 10 limiters was called about 200 times and admitted 100.
		"100": {"ZCARD", limiters + number(3)},
		"2":   {"EXISTS", "bench:entry:{" + number(1999) + "}", "bench:bucket:" + number(0)},
		"500": {"ZCARD", "bench:board"},
		// The recipe's 33 windows were called about 60 times each, and the fullest has stopped at its limit.
		"60": {"EVAL", `local n = 0
			for _, k in ipairs(redis.call('KEYS', 'bench:log:*')) do n = math.max(n, redis.call('ZCARD', k)) end return n`, "0"},
		"10":  {"HLEN", "bench:hash:" + number(0)},
		"xxx": {"GET", "bench:str:" + number(499)},
	} {
		if v, err := c.Do(cmd...); err != nil || v.String() != want {
			t.Errorf("%v: %v, %v, want %s", cmd, v, err, want)
		}
	}
}

// TestNothingStays makes sure that a server is after a run as it was before, also if the run fails.
func TestNothingStays(t *testing.T) {
	testtier.Slow(t)
	const library = "#!lua name=lock\nredis.register_function('mine', function() return 1 end)"
	addr := redistest.Start(t)
	c, err := respclient.Dial(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, cmd := range [][]string{{"SET", "bench:mine", "1"}, {"FUNCTION", "LOAD", library}} {
		if _, err := c.Do(cmd...); err != nil {
			t.Fatal(err)
		}
	}
	interrupted, stop := context.WithCancel(context.Background())
	defer stop()
	o := Options{Addrs: []string{addr}, Requests: 1000, Keyspace: 200, Clients: 2}
	for _, run := range []struct {
		ctx                 context.Context
		workloads, patterns []string
		progress            func(step string, done, total int)
	}{
		{context.Background(), []string{"all"}, nil, nil},
		{context.Background(), nil, []string{"lock_release", "queue_ack"}, nil},
		{interrupted, nil, []string{"lock_release"}, func(step string, done, total int) {
			if strings.HasPrefix(step, "lock_release") {
				stop()
			}
		}},
	} {
		o.Workloads, o.Patterns, o.Progress = run.workloads, run.patterns, run.progress
		if _, err := Run(run.ctx, o); (err != nil) != (run.ctx == interrupted) {
			t.Fatal(err)
		}
		for _, want := range []struct {
			command []string
			reply   string
		}{
			{[]string{"KEYS", "*"}, "[bench:mine]"},
			{[]string{"FCALL", "mine", "0"}, "1"},
			{[]string{"FUNCTION", "LIST", "LIBRARYNAME", "util"}, "[]"},
		} {
			if v, err := c.Do(want.command...); err != nil || v.String() != want.reply {
				t.Errorf("after %v %v: %v replies %v, %v; want %s", run.workloads, run.patterns, want.command, v, err, want.reply)
			}
		}
	}
}
