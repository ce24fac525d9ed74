package beside

import (
	"flag"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
)

var (
	builds = flag.String("builds", "", "evald binaries that TestScheduler compares, separated by commas; default: this checkout")
	loads  = flag.String("loads", "", "regular expression that selects the loads of TestScheduler")
	rounds = flag.Int("rounds", 5, "of TestScheduler")
)

// A load is background traffic that a rule of the scheduler exists for. Every command replies +OK.
type load struct {
	name              string
	clients, pipeline int
	script            time.Duration // of a script that each command runs; 0: the command is a SET
	value             int           // bytes of that SET
	durable           bool
}

// TestScheduler measures the latency of one client's GET under each load, and the load's own throughput. To judge a rule of
// the scheduler, compare with a build that lacks it.
func TestScheduler(t *testing.T) {
	if !*measure {
		t.Skip("a measurement: make bench-scheduler")
	}
	bins := strings.Split(*builds, ",")
	if *builds == "" {
		bins = []string{proctest.Build(t)}
	}
	speed := calibrate(t, proctest.Start(t, bins[0]))
	for _, l := range []load{
		{name: "pipelines", clients: 8, pipeline: 500, script: 20 * time.Microsecond},
		{name: "0.3ms-scripts", clients: 50, pipeline: 1, script: 300 * time.Microsecond},
		{name: "1ms-scripts", clients: 50, pipeline: 1, script: time.Millisecond},
		{name: "6ms-scripts", clients: 50, pipeline: 1, script: 6 * time.Millisecond},
		{name: "4MB-writes", clients: 20, pipeline: 1, value: 4 << 20, durable: true},
		{name: "300KB-writes", clients: 200, pipeline: 1, value: 300 << 10, durable: true},
		{name: "small-writes", clients: 50, pipeline: 1, value: 16, durable: true},
	} {
		if !regexp.MustCompile(*loads).MatchString(l.name) {
			continue
		}
		results := make([][3][]float64, len(bins))
		for range *rounds {
			for i, bin := range bins {
				for k, v := range l.run(t, bin, speed) {
					results[i][k] = append(results[i][k], v)
				}
			}
		}
		median := func(v []float64) float64 { return slices.Sorted(slices.Values(v))[len(v)/2] }
		for i, r := range results {
			t.Logf("%-14s %-10s GET p50 %7.3f ms, p99 %7.3f ms; load %8.0f/s", l.name, filepath.Base(bins[i]),
				median(r[0]), median(r[1]), median(r[2]))
		}
	}
}

// run returns p50 and p99 of the GET in ms, and the commands of the load per second.
func (l load) run(t *testing.T, bin string, speed float64) [3]float64 {
	p, err := proctest.Run(bin, "--dir", t.TempDir(), fmt.Sprint("--in-memory=", !l.durable))
	if err != nil {
		t.Fatal(err)
	}
	var clients sync.WaitGroup
	defer clients.Wait()
	defer p.Kill()
	if err := p.Ready(time.Minute); err != nil {
		t.Fatal(err)
	}
	probe := dialTo(t, p.Addr)
	defer probe.Close()
	var done atomic.Int64
	for i := range l.clients {
		args := []string{"SET", strconv.Itoa(i), strings.Repeat("v", l.value)}
		if l.script > 0 {
			args = []string{"EVAL", work, "1", strconv.Itoa(i), strconv.Itoa(int(speed * l.script.Seconds()))}
		}
		request := fmt.Appendf(nil, "*%d\r\n", len(args))
		for _, a := range args {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(a), a)
		}
		c, err := net.Dial("tcp", p.Addr)
		if err != nil {
			t.Fatal(err)
		}
		clients.Go(func() {
			defer c.Close()
			batch, replies := slices.Repeat(request, l.pipeline), make([]byte, len("+OK\r\n")*l.pipeline)
			for {
				_, _ = c.Write(batch) // the read fails too
				if _, err := io.ReadFull(c, replies); err != nil {
					return
				}
				if replies[0] != '+' {
					t.Errorf("%s: %q", l.name, replies)
					return
				}
				done.Add(int64(l.pipeline))
			}
		})
	}
	var took []time.Duration
	began, before := time.Now(), done.Load()
	for time.Since(began).Seconds() < *seconds {
		asked := time.Now()
		if _, err := probe.Do("GET", "probe"); err != nil {
			t.Fatal(err)
		}
		took = append(took, time.Since(asked))
	}
	rate := float64(done.Load()-before) / time.Since(began).Seconds()
	slices.Sort(took)
	return [3]float64{took[len(took)/2].Seconds() * 1e3, took[len(took)*99/100].Seconds() * 1e3, rate}
}
