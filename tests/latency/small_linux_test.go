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

// The measurement begins a second after the server has answered, and includes the work that a start leaves for later.
func TestIdle(t *testing.T) {
	onFreshServers(t, "idle, CPU us per second", func(s *subject) float64 {
		<-time.After(time.Second)
		before := s.cpu()
		<-time.After(*duration)
		return float64((s.cpu() - before).Microseconds()) / duration.Seconds()
	})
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
