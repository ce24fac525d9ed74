package benchmarks

import (
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
)

// A messageRoute names the nodes of a publisher and a subscriber. Node 0 is the leader.
type messageRoute struct {
	name                  string
	group                 bool
	publisher, subscriber int
	proxied               bool // else both stay on their nodes
	writes                bool // another client writes meanwhile
}

// messages measures PUBLISH until its subscriber has the message: the rate of pipelines of 100, and the latency of single ones.
func messages(t *testing.T) {
	table := measure.NewTable("route | bytes", measure.Names(t, "previous"),
		measure.Higher("messages/s").Paired(), measure.Lower("p50 µs").Paired(), measure.Lower("p99 µs").Paired())
	for _, route := range []messageRoute{
		{name: "one server"},
		{name: "leader to leader", group: true},
		{name: "leader to follower", group: true, subscriber: 1},
		{name: "leader to proxy", group: true, subscriber: 1, proxied: true},
		{name: "follower to follower", group: true, publisher: 1, subscriber: 2},
		{name: "leader to follower, with writes", group: true, subscriber: 1, writes: true},
	} {
		section(t, func(t *testing.T) {
			config := measure.Config{Fsync: "always"}
			var contenders [][]*measure.Server
			for _, program := range measure.Programs("previous") {
				if route.group {
					contenders = append(contenders, config.StartGroup(t, program))
				} else {
					contenders = append(contenders, []*measure.Server{config.Start(t, program)})
				}
			}
			for _, size := range []int{32, 1024} {
				table.Row(measure.Alternate(measure.Rounds(5), contenders, func(nodes []*measure.Server, _ int) []float64 {
					return route.run(t, nodes, strings.Repeat("x", size))
				}), route.name, size)
			}
		}, route.name)
	}
}

func (r messageRoute) run(t *testing.T, nodes []*measure.Server, payload string) []float64 {
	publisher, subscriber := client(t, nodes[r.publisher].Addr), client(t, nodes[r.subscriber].Addr)
	defer publisher.Close()
	defer subscriber.Close()
	do := func(c *respclient.Client, args ...string) {
		_, err := c.Do(args...)
		must(t, err)
	}
	if r.group && !r.proxied {
		do(publisher, "READONLY")
		do(subscriber, "READONLY")
	}
	do(subscriber, "SUBSCRIBE", "news")
	if r.writes {
		writer := client(t, nodes[0].Addr)
		defer writer.Close()
		defer everyMillisecond(t, func() { _, _ = writer.Do("SET", "key", payload) })() // a failure shows in the publisher too
	}
	rounds := func(pipeline int) (took measure.Sample) {
		for start := time.Now(); time.Since(start) < measure.Time(time.Second); {
			began := time.Now()
			for range pipeline {
				publisher.Send("PUBLISH", "news", payload)
			}
			must(t, publisher.Flush())
			for range pipeline {
				must(t, subscriber.Discard())
			}
			took = append(took, measure.Micros(time.Since(began)))
			for range pipeline {
				must(t, publisher.Discard())
			}
		}
		return took
	}
	single := rounds(1)
	return []float64{100 * 1e6 / rounds(100).Mean(), single.Quantile(0.5), single.Quantile(0.99)}
}
