// Package footprint compares the memory that the server reports for each shape of value with the Go heap, and bounds the Go objects,
// which decide how long a collection takes. Run it with -v for the figures.
package footprint

import (
	"cmp"
	"fmt"
	"log/slog"
	"math"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testheap"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

const _ = testtier.SlowPackage

const (
	tolerance = 0.07 // ordered maps and indexes estimate their size
	warmUp    = 400  // commands
)

type server struct {
	*evaldtest.Server
	t *testing.T
}

func (s server) do(args ...string) any {
	s.t.Helper()
	reply, err := s.Do(args...)
	if err != nil {
		s.t.Fatalf("%s: %v", args[0], err)
	}
	return reply
}

func (s server) info(field string) float64 {
	s.t.Helper()
	m := regexp.MustCompile(`\n` + field + `:(\d+)`).FindStringSubmatch(s.do("INFO", "everything").(string))
	if m == nil {
		s.t.Fatalf("INFO has no %s", field)
	}
	n, _ := strconv.ParseFloat(m[1], 64)
	return n
}

// fill sends up to limit commands of a shape, and waits for the indexes. Its pipelines are short, so that the server's buffers stay small.
func (s server) fill(sh shape, prefix string, limit int) {
	c, err := respclient.Dial(s.t.Context(), s.Addr())
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	sent := 0
	flush := func() {
		err := c.Flush()
		for ; sent > 0 && err == nil; sent-- {
			reply, failure := c.Receive()
			err = cmp.Or(failure, reply.Error())
		}
		if err != nil {
			s.t.Fatal(err)
		}
	}
	for args := range sh.commands(prefix) {
		c.Send(args...)
		sent++
		limit--
		if limit == 0 {
			break
		}
		if c.Queued() > 8<<10 {
			flush()
		}
	}
	flush()
	if sh.indexed() {
		s.do("FT.SEARCH", "index", "*", "LIMIT", "0", "0")
		testwait.For(s.t, "the index's graph", func() bool {
			return strings.Contains(fmt.Sprint(s.do("FT.INFO", "index")), "graph_backlog 0")
		})
	}
	testwait.For(s.t, "the vector graphs", func() bool { return s.info("vector_graph_backlog") == 0 })
}

func (sh shape) indexed() bool { return strings.HasPrefix(sh.build, "FT.CREATE") }

func (s server) measure() (used, heap, objects float64) {
	used, heap = s.info("used_memory"), float64(testheap.Live())
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return used, heap, float64(stats.HeapObjects)
}

func TestFootprint(t *testing.T) {
	for _, sh := range shapes() {
		t.Run(sh.name, func(t *testing.T) {
			// The first preemption would allocate a large buffer at a random time.
			config := map[string]string{"script-concurrency": "no"}
			s := server{evaldtest.StartWith(t, evaldtest.Options{Config: config, Log: slog.New(slog.DiscardHandler)}), t}
			if sh.indexed() {
				definition, _, _ := strings.Cut(sh.build, " | ")
				s.do(strings.Fields(definition)...)
			}
			s.fill(sh, "old:", warmUp) // compiles the code, sizes the buffers, and allocates the first page for each size of entry
			used0, heap0, objects0 := s.measure()
			s.fill(sh, "key:", math.MaxInt)
			used, heap, objects := s.measure()
			keys := float64(sh.keys)
			used, heap, objects = (used-used0)/keys, (heap-heap0)/keys, (objects-objects0)/keys
			usage := float64(s.do("MEMORY", "USAGE", "key:0").(int64))
			t.Logf("per key: heap %.0f, used_memory %.3fx, MEMORY USAGE %.3fx, %.2f objects", heap, used/heap, usage/heap, objects)
			if objects > sh.objects {
				t.Errorf("%.2f Go objects per key, want at most %v", objects, sh.objects)
			}
			if math.Abs(used-heap) > tolerance*heap {
				t.Errorf("used_memory grew by %.0f bytes per key, and the heap by %.0f", used, heap)
			}
			const tableShare = 16 // a key's part of the database's table depends on how full that is
			if !sh.indexed() && math.Abs(usage-used) > tolerance*used+tableShare {
				t.Errorf("MEMORY USAGE = %.0f, but used_memory grew by %.0f per key", usage, used)
			}
		})
	}
}
