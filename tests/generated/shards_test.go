package generated

import (
	"flag"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

var onShards = flag.Bool("shards", false, "run the tests of the three clients over cluster drivers")

func TestClientsOnShards(t *testing.T) {
	if !*onShards {
		t.Skip("the clients' own tests on shards: make clients-shards")
	}
	addr := proctest.StartShards(t, proctest.Build(t), 3, 1, "--in-memory").Addr(0, 0)
	env := []string{"REDIS_URL=redis://" + addr, "REDIS_CLUSTER=1"}
	t.Run("go", func(t *testing.T) {
		const notApplicable = "Silent|LostReply|LostAcquisition" // they need one server behind a proxy, or one without call ids
		t.Log(command(t, "../../client", nil, "go", "test", "-pgo=off", "-vet=off", "-skip", notApplicable, "-args", "-shards", addr))
	})
	t.Run("typescript", func(t *testing.T) { command(t, buildTS(t), env, "node", "--test", "test/evald.test.mjs") })
	t.Run("python", func(t *testing.T) {
		python := pythons(t, "redis, pytest")[0]
		t.Log(command(t, buildPython(t, python), env, python, "-m", "pytest", "-q", "--tb=short", "-p", "no:cacheprovider",
			"-k", "test_asyncio or test_threads"))
	})
}
