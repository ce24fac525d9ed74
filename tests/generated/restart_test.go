package generated

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/testutil/proctest"
	"github.com/evald/evald/internal/testutil/testwait"
)

// A release outlasts the drivers' own retries. The test runs alone, because the server must be back within the release's 5 s.
func TestReleaseDuringRestart(t *testing.T) {
	node := proctest.StartNode(t, proctest.Build(t))
	runners := map[string]runner{}
	ask := func(name, op, self, as, args string) {
		if got := string(runners[name](t, request{Op: op, Self: self, As: as, Args: []byte(args)})); got != "null" && got != "null\n" {
			t.Errorf("%s, %s: got %s, want no error", name, op, got)
		}
	}
	for _, name := range runnerNames {
		runners[name] = startRunner(t, name, node.Addr)
		ask(name, "connect", "", "app", fmt.Sprintf(`{"address": %q, "driverTimeout": 1500}`, node.Addr))
		ask(name, "connect.mutex", "app", "m", fmt.Sprintf(`{"name": %q}`, name))
	}
	for _, name := range runnerNames {
		ask(name, "mutex.acquire", "m", "lock", "{}")
	}
	node.Kill()
	var releases sync.WaitGroup
	defer releases.Wait()
	for _, name := range runnerNames {
		releases.Go(func() { ask(name, "lock.release", "lock", "", "{}") })
	}
	time.Sleep(testwait.Workload(2200 * time.Millisecond))
	node.Restart()
	releases.Wait()
	node.Dial().Want("[]", "KEYS lock:{*}")
}
