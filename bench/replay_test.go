package bench

import (
	"context"
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/resp"
)

// paced returns options for requests that were recorded at these milliseconds.
func paced(o Options, millis ...time.Duration) Options {
	o.Addrs, o.Calls = []string{"a"}, []Call{{Args: []string{"PING"}}}
	for _, at := range millis {
		o.Replay = append(o.Replay, Recorded{Args: []string{"PING"}, At: at * time.Millisecond})
	}
	return o
}

// TestPace plays rounds on a simulated clock, with one connection to a server that takes 10 ms for each request.
func TestPace(t *testing.T) {
	for _, c := range []struct {
		o            Options
		sent         string
		seconds, max float64
	}{
		{Options{Pace: 1}, "[0s 10ms 100ms 1m0s]", 60.01, 20e3},
		{Options{Pace: 20}, "[0s 10ms 20ms 3s]", 3.01, 25e3},
		{Options{Pace: 0.5, Requests: 3}, "[0s 10ms 200ms]", 0.21, 20e3},
		{Options{Pace: 1, Requests: 7}, "[0s 10ms 100ms 1m0s 1m20s 1m20.01s 1m20.1s]", 80.11, 20e3},
		{Options{Pace: 1, Duration: time.Minute}, "[0s 10ms 100ms]", 60, 20e3},
		{Options{Pace: 2, Duration: 40020 * time.Millisecond}, "[0s 10ms 50ms 30s 40s 40.01s]", 40.02, 20e3},
	} {
		o := paced(c.o, 0, 0, 100, 60_000)
		if err := o.EnsureDefaults(); err != nil {
			t.Fatal(err)
		}
		d := roundDriver(o, "", []arg{text("PING")}, 0, 0)
		b := d.newBatch(0)
		var sent []time.Duration
		for !d.exhausted(d.elapsed) {
			now := max(d.elapsed, d.due(d.issued))
			d.issue(&b, now)
			sent, d.elapsed = append(sent, now), now+10*time.Millisecond
			d.complete(&b, 1, d.elapsed)
		}
		if r := d.result(""); fmt.Sprint(sent) != c.sent || !near(r.Seconds, c.seconds) || !near(r.Max, c.max) || r.Unsent != 0 {
			t.Errorf("pace %v: sent at %v with %+v; want %s, %v s and a maximum of %v us", o.Pace, sent, r, c.sent, c.seconds, c.max)
		}
	}
}

func TestPaceIsRefused(t *testing.T) {
	for want, o := range map[string]Options{
		"positive":          paced(Options{Pace: math.NaN()}, 0, 1),
		"needs a recording": paced(Options{Pace: 1}),
		"excludes a rate":   paced(Options{Pace: 1, Rates: []int{1}}, 0, 1),
		"the same time":     paced(Options{Pace: 1}, 0, 0),
		"over 24h":          paced(Options{Pace: 1e-300}, 0, 1),
		"requests is":       paced(Options{Pace: 1e300, Duration: time.Second}, 0, 1),
	} {
		if err := o.EnsureDefaults(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// Both drivers must keep a connection that is free before the next request is due.
func TestPacedRun(t *testing.T) {
	for _, dial := range []func(context.Context, string) (net.Conn, error){dialPlain,
		func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dialPlain(ctx, addr)
			return struct{ net.Conn }{conn}, err
		},
	} {
		var due []time.Duration
		o := paced(Options{Pace: 2, Clients: 1, Keep: true, Dial: dial}, 0, 40, 100)
		o.Observe = func(_ time.Time, offset, _ time.Duration) { due = append(due, offset/time.Millisecond) }
		o.Addrs = []string{serve(t, func(_ int, cmd []resp.Value) string {
			if cmd[0].String() == "PING" {
				return "+PONG\r\n"
			}
			return "-NOPERM no\r\n"
		})}
		r, err := Run(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(due, []time.Duration{0, 20, 50}) || !strings.HasSuffix(r.Settings(), "2x the recorded pace, open loop") {
			t.Errorf("requests were due at %d ms with %q, want 0, 20 and 50", due, r.Settings())
		}
	}
}
