package rollback

import (
	"flag"
	"testing"

	"github.com/evald/evald/tests/diff"
	"github.com/evald/evald/tests/testutil/inprocess"
	"github.com/evald/evald/tests/testutil/testseed"
)

var panicRounds = flag.Int("panic-rounds", 3000, "commands that TestPanickingCommandsLeaveNoTrace runs")

// TestPanickingCommandsLeaveNoTrace runs random commands, each first with a bug before every one of its changes in turn. The keyspace
// must be what it was each time.
func TestPanickingCommandsLeaveNoTrace(t *testing.T) {
	seed := testseed.FirstOr(1)
	t.Logf("seed %d", seed)
	for n := 0; n < *panicRounds && !t.Failed(); n += eraLen {
		c := diff.NewCommands(seed + uint64(n))
		s := inprocess.New(func(what string) { t.Errorf("seed %d: %.1000s", seed+uint64(n), what) })
		client := s.NewClient()
		do := func(args []string) {
			b := make([][]byte, len(args))
			for i, a := range args {
				b[i] = []byte(a)
			}
			client.Do(b)
			client.Take()
		}
		for _, args := range c.Setup() {
			do(args)
		}
		s.Trial = inprocess.Panic
		for range eraLen {
			if do(c.Next()); t.Failed() {
				return
			}
		}
	}
}
