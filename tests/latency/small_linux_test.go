package latency

// What a server with little data costs.

import (
	"fmt"
	"net"
	"regexp"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
)

// onFreshServers prints one figure for each server, which is started again for every round.
func onFreshServers(t *testing.T, label string, measure func(s *subject) float64) {
	needBinary(t)
	if !regexp.MustCompile(*only).MatchString(label) {
		return
	}
	values := map[string][]float64{}
	for range *rounds {
		for _, name := range names() {
			t.Run("round", func(t *testing.T) { values[name] = append(values[name], measure(start(t, name, "everysec", nil))) })
		}
	}
	for _, name := range names() {
		fmt.Printf("| %s | %s | %s |\n", label, name, spread(values[name], func(v float64) float64 { return v }, true))
	}
}

// The first window includes the garbage collections by which a new server returns its startup memory.
func TestIdle(t *testing.T) {
	const window = 4 * time.Second
	for _, after := range []time.Duration{time.Second, 5 * time.Second} {
		onFreshServers(t, fmt.Sprintf("idle, %v to %v after the start, CPU us per second", after, after+window), func(s *subject) float64 {
			<-time.After(after)
			before := s.cpu()
			<-time.After(window)
			return float64((s.cpu() - before).Microseconds()) / window.Seconds()
		})
	}
}

func TestBullMQ(t *testing.T) {
	onFreshServers(t, "20,000 BullMQ jobs, peak RSS MB", func(s *subject) float64 {
		_, port, _ := net.SplitHostPort(s.addr)
		if out, err := proctest.Command("node", "../clients/jobs.mjs", port, "20000").CombinedOutput(); err != nil {
			s.t.Fatalf("%v: %s", err, out)
		}
		return s.peakMB()
	})
}
