package benchmarks

import (
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

// A traffic is a background load that a rule of the scheduler exists for. Every command replies +OK.
type traffic struct {
	name              string
	clients, pipeline int
	script            time.Duration // of a script that each command runs; 0: the command is a SET
	value             int           // bytes of that SET
	fsync             string
}

// scheduler measures the latency of one client's GET under each load, and the load's own throughput. To judge a rule of
// the scheduler, name a build that lacks it as a peer.
func scheduler(t *testing.T) {
	speed := calibrate(measure.Config{}.Start(t, "evald"))
	table := measure.NewTable("load", measure.Names(t), measure.Lower("GET p50 ms"), measure.Lower("GET p99 ms"), measure.Higher("load/s"))
	for _, l := range []traffic{
		{name: "pipelines", clients: 8, pipeline: 500, script: 20 * time.Microsecond},
		{name: "0.3ms-scripts", clients: 50, pipeline: 1, script: 300 * time.Microsecond},
		{name: "1ms-scripts", clients: 50, pipeline: 1, script: time.Millisecond},
		{name: "6ms-scripts", clients: 50, pipeline: 1, script: 6 * time.Millisecond},
		{name: "4MB-writes", clients: 20, pipeline: 1, value: 4 << 20, fsync: "always"},
		{name: "300KB-writes", clients: 200, pipeline: 1, value: 300 << 10, fsync: "always"},
		{name: "small-writes", clients: 50, pipeline: 1, value: 16, fsync: "always"},
	} {
		if measure.Selected(l.name) {
			table.Row(onFreshServers(t, 5, measure.Config{Fsync: l.fsync}, nil, func(s *measure.Server) []float64 {
				return l.run(s, speed)
			}), l.name)
		}
	}
}

// run returns p50 and p99 of the GET in ms, and the commands of the load per second.
func (l traffic) run(s *measure.Server, speed float64) []float64 {
	var clients sync.WaitGroup
	defer clients.Wait()
	var done atomic.Int64
	for i := range l.clients {
		args := []string{"SET", strconv.Itoa(i), strings.Repeat("v", l.value)}
		if l.script > 0 {
			args = []string{"EVAL", slowScript, "1", strconv.Itoa(i), strconv.Itoa(int(speed * l.script.Seconds()))}
		}
		request, c := respclient.AppendCommand(nil, args...), proctest.Dial(s.TB, s.Addr).Conn
		defer c.Close()
		clients.Go(func() {
			batch, replies := slices.Repeat(request, l.pipeline), make([]byte, len("+OK\r\n")*l.pipeline)
			for {
				_, _ = c.Write(batch) // the read fails too
				if _, err := io.ReadFull(c, replies); err != nil {
					return
				}
				if replies[0] != '+' {
					s.TB.Errorf("%s: %q", l.name, replies)
					return
				}
				done.Add(int64(l.pipeline))
			}
		})
	}
	var took measure.Sample
	began, before := time.Now(), done.Load()
	for time.Since(began) < measure.Time(time.Second) {
		asked := time.Now()
		s.Do("GET probe")
		took = append(took, measure.Millis(time.Since(asked)))
	}
	return []float64{took.Median(), took.Quantile(0.99), float64(done.Load()-before) / time.Since(began).Seconds()}
}
