package sweep

// The servers under measurement.

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

type subject struct {
	*measure.Server
	c       *respclient.Client // for pipelines
	durable bool
	// flushCost is the CPU time of a flush of one key. A server that runs for long does not pay it for each row.
	flushCost time.Duration
}

func connect(server *measure.Server) *subject {
	s := &subject{Server: server, c: respclient.New(proctest.Dial(server.TB, server.Addr).Conn)}
	for _, source := range scripts {
		s.do("SCRIPT", "LOAD", source)
	}
	s.do("FUNCTION", "LOAD", library)
	return s
}

// startAll starts evald and then the peers.
func startAll(t *testing.T, durable bool, peers ...string) (all []*subject) {
	for i, program := range measure.Programs(peers...) {
		c := measure.Config{Fsync: map[bool]string{true: "everysec"}[durable]}
		if i == 0 && *profile != "" {
			c.Evald = []string{"--cpuprofile", *profile}
		}
		all = append(all, connect(c.Start(t, program)))
	}
	t.Cleanup(all[0].Stop)
	for _, s := range all {
		s.durable = durable
		var costs []time.Duration
		for range 5 {
			before := s.cpu()
			costs = append(costs, s.flush()-before)
		}
		s.flushCost = slices.Min(costs)
	}
	return all
}

func (s *subject) do(words ...string) resp.Value {
	v, err := s.c.Do(words...)
	if err != nil {
		s.TB.Fatalf("%s: %.60q: %v", s.Name, words[:min(len(words), 8)], err)
	}
	return v
}

// cpu returns the time that all threads have used, and the child processes that have ended.
func (s *subject) cpu() time.Duration {
	f := s.Section("cpu").Float
	return time.Duration(1e9 * (f("used_cpu_sys") + f("used_cpu_user") + f("used_cpu_sys_children") + f("used_cpu_user_children")))
}

// flush completes the work that writes have left behind, and returns the CPU time used so far. evald moves all rows to
// Pebble's tables. A peer syncs its AOF and finishes a rewrite that it has begun, but is not made to begin one.
func (s *subject) flush() time.Duration {
	if !s.durable {
		return s.cpu()
	}
	if s.Evald {
		s.do("INCR", "flushes")
		s.do("SAVE")
	} else {
		s.do("CONFIG", "SET", "appendfsync", "always")
		s.do("INCR", "flushes")
		s.do("CONFIG", "SET", "appendfsync", "everysec")
	}
	poll := time.NewTicker(testwait.Workload(2 * time.Millisecond))
	defer poll.Stop()
	for last := s.cpu(); ; {
		<-poll.C
		rewriting := !s.Evald && s.Section("persistence").Float("aof_rewrite_in_progress") != 0
		now := s.cpu()
		if !rewriting && now-last < 500*time.Microsecond { // no compaction is running
			return now
		}
		last = now
	}
}

// receive sends what is queued and reads n replies. It returns the first error reply.
func (s *subject) receive(n int) (refused error) {
	if err := s.c.Flush(); err != nil {
		s.TB.Fatalf("%s: %v", s.Name, err)
	}
	for range n {
		if err := s.c.Discard(); err != nil && !errors.As(err, new(respclient.Error)) {
			s.TB.Fatalf("%s: %v", s.Name, err)
		} else if refused == nil {
			refused = err
		}
	}
	return refused
}

// prepare replaces the server's data with the row's, and calls the row once. It returns nil if a peer lacks a command or
// an option that either step needs.
func (s *subject) prepare(r row) *generator {
	g := newGenerator(r)
	err := s.load(r, g)
	if err == nil {
		_, err = s.batch(r, g, 1)
	}
	if err == nil {
		return g
	}
	// A server that does not know an option of XADD reads it as the ID.
	unsupported := []string{"unknown command", "syntax error", "Invalid stream ID"}
	if s.Name == "evald" || !slices.ContainsFunc(unsupported, func(text string) bool { return strings.Contains(err.Error(), text) }) {
		s.TB.Fatalf("%s: %s, %s: %v", s.Name, r.name, r.size.name, err)
	}
	return nil
}

// load returns the first error reply.
func (s *subject) load(r row, g *generator) (refused error) {
	s.do("FLUSHALL", "SYNC")
	queued := 0
	drain := func() {
		refused, queued = cmp.Or(refused, s.receive(queued)), 0
	}
	for _, fixture := range g.fixtures {
		for k := range g.keys {
			g.fill(fixture, k, func(words ...string) {
				s.c.Send(words...)
				if queued++; s.c.Queued() > batchBytes {
					drain()
				}
			})
		}
		drain()
		for k := range g.keys {
			if slices.Contains(r.commands[0], "$dump:"+fixture) {
				g.payloads = append(g.payloads, s.do("DUMP", fixture+":"+strconv.Itoa(k)).String())
			}
		}
	}
	return refused
}

const batchBytes = 256 << 10

// batch pipelines up to depth calls, and returns their number.
func (s *subject) batch(r row, g *generator, depth int) (calls int, refused error) {
	for ; calls < depth && s.c.Queued() < batchBytes; calls++ {
		g.nextCall()
		for _, words := range r.commands {
			s.c.Send(g.words(words)...)
		}
	}
	return calls, s.receive(calls * len(r.commands))
}
