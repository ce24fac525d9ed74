package sweep

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestOverwrites measures a server that overwrites random keys with incompressible values at full speed. Each server runs all its
// rounds at once, because its compactions and rewrites must be in their steady state.
func TestOverwrites(t *testing.T) {
	measure.Only(t, "overwrites")
	pool := make([]byte, 64<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(pool)
	measure.Header("value | server | writes/s | bytes to disk per write | CPU us | longest wait in a round, ms | tables MB")
	for _, size := range []int{128, 1024} {
		if label := fmt.Sprint(size, " bytes"); measure.Selected(label) {
			for _, s := range startAll(t, true, "redis88") {
				measure.Row(append([]any{label, s.Name}, s.overwrite(string(pool), size)...)...)
				s.clear()
			}
		}
	}
}

// overwrite returns the cells of a server's row.
func (s *subject) overwrite(values string, size int) []any {
	const depth = 64
	keys, round := measure.Scaled(2_000_000), measure.Time(10*time.Second)
	batch := func(key func(i int) int) time.Duration {
		began := time.Now()
		for i := range depth {
			s.c.Send("SET", "key:"+strconv.Itoa(key(i)), values[rand.IntN(len(values)-size):][:size])
		}
		if err := s.receive(depth); err != nil {
			s.TB.Fatalf("%s: %v", s.Name, err)
		}
		return time.Since(began)
	}
	for first := 0; first < keys; first += depth {
		batch(func(i int) int { return first + i })
	}
	random := func(int) int { return rand.IntN(keys) }
	for range 2 * keys / depth { // warms up
		batch(random)
	}
	var r measure.Result
	before, cpu, all := s.written(), s.cpu(), 0.0
	for range measure.Rounds(5) {
		writes, slowest := 0.0, time.Duration(0)
		for began := time.Now(); time.Since(began) < round; writes += depth {
			slowest = max(slowest, batch(random))
		}
		r.Add(writes/round.Seconds(), measure.Millis(slowest), s.Section("persistence").Float("store_disk_bytes")/(1<<20))
		all += writes
	}
	for s.Section("persistence").Float("aof_rewrite_in_progress") != 0 { // a child's writes count when it has ended
		time.Sleep(testwait.Workload(100 * time.Millisecond))
	}
	return []any{r[0].Spread(), (s.written() - before) / all, measure.Micros(s.cpu()-cpu) / all, r[1].Spread(), r[2].Quantile(1)}
}
