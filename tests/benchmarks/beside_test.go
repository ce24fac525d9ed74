package benchmarks

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/measure"
)

// slowScript takes a time that is in proportion to ARGV[1]. It reads and writes its own key.
const slowScript = `local n = tonumber(redis.call('GET', KEYS[1]) or 0)
for i = 1, tonumber(ARGV[1]) do n = (n + i) % 1000003 end
return redis.call('SET', KEYS[1], n)`

// slowClients run long scripts, all at the same time.
const slowClients = 50

// beside measures one client's GET and another's lock_acquire beside 50 clients whose scripts take long, also without
// script-concurrency. ROWS selects their lengths.
func beside(t *testing.T) {
	servers := measure.Config{}.StartAll(t, "redis88", "valkey91")
	serial := measure.Config{Evald: []string{"--set", "script-concurrency=no"}}.Start(t, "evald")
	serial.Name = "evald, `script-concurrency no`"
	servers = slices.Insert(servers, 1, serial)
	speeds := map[string]float64{} // servers of the same program compute equally fast
	for _, s := range servers {
		if speeds[s.Path] == 0 {
			speeds[s.Path] = calibrate(s)
		}
	}
	measure.Header("scripts of | server | GET p50 | GET p99 | `lock_acquire` p50 | p99 | scripts/s | server's time for one")
	for _, length := range []time.Duration{time.Millisecond, 6 * time.Millisecond, 50 * time.Millisecond, time.Second} {
		for _, s := range servers {
			if !measure.Selected(millis(length), s.Name) {
				continue
			}
			m := besideScripts(t, s, int(speeds[s.Path]*length.Seconds()))
			measure.Row(millis(length), s.Name, quantile(m.get, 0.5), quantile(m.get, 0.99), quantile(m.lock, 0.5), quantile(m.lock, 0.99),
				m.rate, millis(m.cpu))
		}
	}
}

type latencies struct {
	get, lock measure.Sample // ns
	rate      float64        // scripts that ended, per second
	cpu       time.Duration  // of the server for each script, with what ran beside it
}

// besideScripts runs long scripts, each with so many turns of its loop, on all slow clients. It times the calls of the
// two short ones.
func besideScripts(t *testing.T, s *measure.Server, turns int) (m latencies) {
	before := s.CPU()
	var stop atomic.Bool
	var done atomic.Int64
	var wg sync.WaitGroup
	for i := range slowClients {
		slow := client(t, s.Addr)
		wg.Go(func() {
			defer slow.Close()
			for !stop.Load() {
				if _, err := slow.Do("EVAL", slowScript, "1", fmt.Sprint("slow:", i), strconv.Itoa(turns)); err != nil {
					t.Errorf("script: %v", err)
					return
				}
				done.Add(1)
			}
		})
	}
	time.AfterFunc(measure.Time(3*time.Second), func() { stop.Store(true) })
	began := time.Now()
	short := func(list *measure.Sample, args ...string) {
		c := client(t, s.Addr)
		wg.Go(func() {
			defer c.Close()
			for !stop.Load() {
				asked := time.Now()
				if _, err := c.Do(args...); err != nil {
					t.Errorf("%s: %v", args[0], err)
					return
				}
				*list = append(*list, float64(time.Since(asked)))
			}
		})
	}
	short(&m.get, "GET", "free")
	short(&m.lock, "EVAL", lockAcquire(t), "1", "lock", "token", "30000")
	wg.Wait()
	m.rate = float64(done.Load()) / time.Since(began).Seconds()
	m.cpu = (s.CPU() - before) / time.Duration(done.Load())
	return m
}

// calibrate returns how many turns of its loop the script makes in a second.
func calibrate(s *measure.Server) float64 {
	turns, best := measure.Scaled(3_000_000), time.Hour
	for range 20 {
		began := time.Now()
		s.Do("EVAL", slowScript, "1", "slow:x", strconv.Itoa(turns))
		best = min(best, time.Since(began))
	}
	return float64(turns) / best.Seconds()
}

// lockAcquire returns the source of the pattern library's function.
func lockAcquire(t *testing.T) string {
	for _, l := range scripts.Libraries() {
		for _, f := range l.Functions {
			if f.Name == "lock_acquire" {
				return f.Script
			}
		}
	}
	t.Fatal("there is no lock_acquire")
	return ""
}

func quantile(list measure.Sample, share float64) string {
	if len(list) == 0 {
		return "never"
	}
	return millis(time.Duration(list.Quantile(share)))
}

// millis writes a time with three digits.
func millis(d time.Duration) string {
	if d >= time.Second {
		return fmt.Sprintf("%.3g s", d.Seconds())
	}
	return fmt.Sprintf("%.3g ms", d.Seconds()*1000)
}
