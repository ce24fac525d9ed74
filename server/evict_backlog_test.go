package server

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

// startConsumer returns a server with a paused consumer, which counts the entries of the streams under "in:" in the key "total".
func startConsumer(t *testing.T) *wire {
	w := newWire(t, startServer(t, nil).Dial())
	for _, command := range []string{
		`FUNCTION LOAD "#!lua name=count\nredis.register_consumer{name = 'count', prefix = 'in:', callback = function(e) ` +
			`redis.call('INCR', 'total') redis.protect('total') end}"`,
		"CONFIG SET trigger-max-runtime 60000", "TRIGGER PAUSE count",
	} {
		if got := w.do(command); strings.HasPrefix(got, "-") {
			t.Fatalf("%s: %s", command, got)
		}
	}
	return w
}

func TestEvictionWaitsForConsumers(t *testing.T) {
	w := startConsumer(t)
	for i := range 5 {
		w.do(fmt.Sprintf("XADD in:%d * n 1", i%2))
	}
	w.do("EXPIRE in:0 1000")
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-ttl", "volatile-random"} {
		w.do("XADD other * n 1") // a group that no consumer has keeps nothing, as in Redis
		w.do("XGROUP CREATE other count 0")
		w.do("EXPIRE other 1000")
		evictAll(t, w, policy)
		if got := strings.Trim(sortedKeys(w), `"`); got != "in:0 in:1" {
			t.Fatalf("%s leaves %q, want both streams", policy, got)
		}
	}
	w.do("TRIGGER RESUME count")
	testwait.For(t, "the five entries", func() bool { return w.do("GET total") == `"5"` })
	evictAll(t, w, "allkeys-lru")
	if got := strings.Trim(sortedKeys(w), `"`); got != "total" {
		t.Errorf("after the entries are consumed, eviction leaves %q", got)
	}
}

func TestConsumersDrainAServerThatTheirBacklogHasFilled(t *testing.T) {
	w := startConsumer(t)
	var used int
	fmt.Sscan(regexp.MustCompile(`used_memory:(\d+)`).FindStringSubmatch(w.do("INFO memory"))[1], &used)
	w.do(fmt.Sprint("CONFIG SET maxmemory-policy allkeys-lru maxmemory ", used+1<<20))
	added := 0
	for ; !strings.HasPrefix(w.do(fmt.Sprintf("XADD in:%d * text %s", added%7, strings.Repeat("x", 10_000))), "-OOM"); added++ {
		if added > 1000 {
			t.Fatal("10 MB of waiting entries are admitted to 1 MB")
		}
	}
	w.do("TRIGGER RESUME count")
	testwait.For(t, "every acknowledged entry", func() bool { return w.do("GET total") == fmt.Sprintf(`"%d"`, added) })
	testwait.For(t, "room for a write", func() bool { return w.do("SET k v") == "OK" })
}
