package bench

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// A pause of 600 ms delays half of an open loop's requests. Timed from their sending, only two would show it.
func TestClientPause(t *testing.T) {
	testtier.Slow(t)
	for name, dial := range map[string]func(context.Context, string) (net.Conn, error){
		"own": dialPlain,
		"goroutines": func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := dialPlain(ctx, addr)
			return struct{ net.Conn }{conn}, err // hides the descriptor, as TLS does
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr := redistest.Start(t)
			c, err := respclient.Dial(t.Context(), addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			pause := sync.OnceFunc(func() { c.Do("CLIENT", "PAUSE", "600") })
			report, err := Run(t.Context(), Options{Addrs: []string{addr}, Dial: dial, Clients: 2,
				Rates: []int{500}, Duration: 1200 * time.Millisecond, Calls: []Call{{Args: []string{"INCR", "n"}}},
				Progress: func(_ string, done, _ int) {
					if done > 0 {
						pause()
					}
				}})
			if err != nil {
				t.Fatal(err)
			}
			n, _ := c.Do("GET", "n")
			if r := report.Results[0]; r.P99 < 450e3 || r.Requests != 600 || n.Integer() != 600 || r.PerSecond > 500.1 {
				t.Errorf("%v requests executed, result %+v", n, r)
			}
		})
	}
}

// TestAttribution plays rounds of one second at 1,000 requests/s on a simulated clock.
func TestAttribution(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		service, serverStall, generatorStall time.Duration
		p99                                  time.Duration
		warning                              string
	}{
		{ms / 10, 0, 0, ms / 10, ""},
		{ms / 10, 200 * ms, 0, 191 * ms, "waited for a free connection"},
		{ms / 10, 0, 200 * ms, 191 * ms, "generator woke up late"},
		{10 * ms, 0, 0, 5395 * ms, "400 requests were never sent"},
	} {
		d := roundDriver(Options{Requests: 1000, Pipeline: 1}, "", []arg{text("PING")}, 1000, 0)
		b := d.newBatch(0)
		for !d.exhausted(d.elapsed) {
			now, service := max(d.elapsed, d.due(d.issued)), tt.service
			if d.issued == 100 {
				now, service = now+tt.generatorStall, service+tt.serverStall
			}
			d.issue(&b, now)
			d.elapsed = now + service
			d.complete(&b, 1, d.elapsed)
		}
		r := d.result("")
		got, ratio := fmt.Sprint(warnings([]Result{r})), r.P99*1e3/float64(tt.p99)
		if ratio < 0.99 || ratio > 1.01 || d.hist.TotalCount() != 1000 || r.GeneratorBound != (tt.generatorStall > 0) ||
			!strings.Contains(got, tt.warning) || tt.warning == "" && got != "[]" {
			t.Errorf("%+v: got %+v, warnings %q", tt, r, got)
		}
	}
}

func TestScheduleDoesNotAllocate(t *testing.T) {
	for _, rate := range []int{0, 100_000} {
		d := roundDriver(Options{Requests: 100_000, Pipeline: 4}, "", []arg{{"k", random, 9, ""}}, rate, 0)
		b := d.newBatch(0)
		n := testing.AllocsPerRun(100, func() {
			d.issue(&b, time.Second)
			d.complete(&b, 4, time.Second)
		})
		if n != 0 {
			t.Errorf("rate %d: %v allocations per batch", rate, n)
		}
	}
}

func TestTimelineWidens(t *testing.T) {
	line := newTimeline(0)
	for i := range 512 {
		line.add(time.Duration(i)*20*time.Millisecond, time.Millisecond, 1+i/4)
	}
	for i, h := range line.windows {
		if h.TotalCount() != int64(4+4*i) {
			t.Fatalf("window %d has %d requests", i, h.TotalCount())
		}
	}
}
