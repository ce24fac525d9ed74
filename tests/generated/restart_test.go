package generated

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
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
	names := append([]string{"python with backoff", "asyncio with backoff"}, runnerNames...)
	for _, name := range names {
		option := `"driverTimeout": 1500`
		language, sleeps := strings.CutSuffix(name, " with backoff")
		if sleeps {
			option = `"backoff": 60000`
		}
		runners[name] = startRunner(t, language, node.Addr)
		ask(name, "connect", "", "app", fmt.Sprintf(`{"address": %q, %s}`, node.Addr, option))
		ask(name, "connect.mutex", "app", "m", fmt.Sprintf(`{"name": %q}`, name))
	}
	for _, name := range names {
		ask(name, "mutex.acquire", "m", "lock", "{}")
	}
	node.Kill()
	var releases sync.WaitGroup
	defer releases.Wait()
	for _, name := range names {
		releases.Go(func() { ask(name, "lock.release", "lock", "", "{}") })
	}
	time.Sleep(testwait.Workload(2200 * time.Millisecond))
	node.Restart()
	releases.Wait()
	node.Dial().Want("[]", "KEYS lock:{*}")
}
