package benchmarks

// The ways to put load on a server.

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
)

// generate runs evald bench, which alternates between the servers.
func generate(t *testing.T, addrs []string, flags ...any) *bench.Report {
	return generateUnder(t, nil, addrs, flags...)
}

// generateUnder is generate through a command such as taskset.
func generateUnder(t *testing.T, wrapper, addrs []string, flags ...any) (report *bench.Report) {
	args := append(wrapper, measure.Evald(t), "bench", "--json", "--addr", strings.Join(addrs, ","))
	for _, f := range flags {
		args = append(args, fmt.Sprint(f))
	}
	must(t, json.Unmarshal([]byte(measure.Run(t, args[0], args[1:]...)), &report))
	for _, warning := range report.Warnings {
		fmt.Fprintln(os.Stderr, warning)
	}
	for _, s := range report.Summary { // all published tables have medians of the rounds: see docs/internals/bench-method.md
		for i := range s.Servers {
			s.Servers[i] = report.Medians(s, i)
		}
	}
	return report
}

// A pipeline is a load that is encoded in advance, so that the client takes little CPU time from the server.
type pipeline struct {
	clients, depth int
	batches        [][]byte
}

// newPipeline rounds the calls up, so that every client sends the same number of whole batches.
func newPipeline(clients, depth, calls int, command func(i int) []string) pipeline {
	p := pipeline{clients, depth, make([][]byte, (calls+clients*depth-1)/(clients*depth)*clients)}
	for i := range p.calls() {
		p.batches[i/depth] = respclient.AppendCommand(p.batches[i/depth], command(i)...)
	}
	return p
}

func (p pipeline) calls() int { return len(p.batches) * p.depth }

// numbered returns the commands of a line in which # becomes the numbers from first on.
func numbered(line string, first int) func(i int) []string {
	return func(i int) []string { return strings.Fields(strings.ReplaceAll(line, "#", strconv.Itoa(first+i))) }
}

// run returns the server's CPU time and the elapsed time, in microseconds per call. An error reply ends the benchmark.
func (p pipeline) run(s *measure.Server) (cpu, elapsed float64) {
	return p.timed(s, func(send, receive func(batch int)) {
		for first := 0; first < len(p.batches); first += p.clients {
			for i := range p.clients {
				send(first + i)
			}
			for i := range p.clients {
				receive(first + i)
			}
		}
	})
}

// runClosedLoop is run, but a client sends its next batch without waiting for the replies to all other clients.
func (p pipeline) runClosedLoop(s *measure.Server) (cpu, elapsed float64) {
	return p.timed(s, func(send, receive func(batch int)) {
		for i := range len(p.batches) + p.clients {
			if i >= p.clients {
				receive(i - p.clients)
			}
			if i < len(p.batches) {
				send(i)
			}
		}
	})
}

// timed connects the clients, and measures a schedule of the batches. The clients take the batches in turn.
func (p pipeline) timed(s *measure.Server, schedule func(send, receive func(batch int))) (cpu, elapsed float64) {
	conns, buf := make([]net.Conn, p.clients), make([]byte, 64<<10)
	for i := range conns {
		conns[i] = proctest.Dial(s.TB, s.Addr).Conn
		defer conns[i].Close()
	}
	send := func(batch int) {
		_, err := conns[batch%p.clients].Write(p.batches[batch])
		must(s.TB, err)
	}
	receive := func(batch int) {
		left := p.depth
		must(s.TB, readReplies(conns[batch%p.clients], buf, func(n int) bool { left -= n; return left > 0 }))
	}
	cpu = s.Cost(p.calls(), func() {
		began := time.Now()
		schedule(send, receive)
		elapsed = measure.Micros(time.Since(began)) / float64(p.calls())
	})
	return cpu, elapsed
}

// send is run for one client, on the server's own connection, and measures nothing.
func (p pipeline) send(s *measure.Server) {
	buf := make([]byte, 64<<10)
	must(s.TB, s.Conn.Conn.SetDeadline(time.Now().Add(s.Timeout)))
	for _, batch := range p.batches {
		_, err := s.Conn.Conn.Write(batch)
		must(s.TB, err)
		left := p.depth
		must(s.TB, readReplies(s.Conn.Conn, buf, func(n int) bool { left -= n; return left > 0 }))
	}
}

// cost is the CPU time of run.
func (p pipeline) cost(s *measure.Server) float64 {
	cpu, _ := p.run(s)
	return cpu
}

// readReplies calls more with the number of replies in each read, until it returns false.
func readReplies(c net.Conn, buf []byte, more func(n int) bool) error {
	var counter reply.Counter
	for kept := 0; ; {
		n, err := c.Read(buf[kept:])
		if err != nil {
			return err
		}
		used, replies, err := counter.Feed(buf[:kept+n])
		if counter.Errors > 0 {
			err = respclient.Error(counter.FirstError)
		}
		if err != nil || !more(replies) {
			return err
		}
		kept = copy(buf, buf[used:kept+n])
	}
}

// stream sends commands in batches of depth, for a load that is too large to encode in advance. An error reply ends the benchmark.
func stream(s *measure.Server, depth, calls int, command func(i int) []string) {
	c, in := proctest.Dial(s.TB, s.Addr).Conn, make([]byte, 64<<10)
	defer c.Close()
	var out []byte
	for first := 0; first < calls; first += depth {
		left := min(depth, calls-first)
		out = out[:0]
		for i := range left {
			out = respclient.AppendCommand(out, command(first+i)...)
		}
		must(s.TB, c.SetDeadline(time.Now().Add(s.Timeout)))
		_, err := c.Write(out)
		must(s.TB, err)
		must(s.TB, readReplies(c, in, func(n int) bool { left -= n; return left > 0 }))
	}
}

// fill runs a Lua statement for i from first to last, in a pipeline of short scripts.
func fill(s *measure.Server, first, last int, statement string) {
	const step, depth = 500, 20
	script := "for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do " + statement + " end"
	for first <= last {
		sent := 0
		for ; sent < depth && first <= last; sent, first = sent+1, first+step {
			s.Send("EVAL", script, "0", strconv.Itoa(first), strconv.Itoa(min(last, first+step-1)))
		}
		for range sent {
			if v := s.Receive(); v.Kind == '-' {
				s.TB.Fatalf("%s: %s", s.Name, v.Text)
			}
		}
	}
}

// client returns a connection for another goroutine, which must not end the test as a proctest.Conn does.
func client(t testing.TB, addr string) *respclient.Client {
	return respclient.New(proctest.Dial(t, addr).Conn)
}

// single returns the results of a comparison that has one round.
func single[T any](contenders []T, run func(T) []float64) []measure.Result {
	return measure.Alternate(1, contenders, func(c T, _ int) []float64 { return run(c) })
}
