package server

import (
	"fmt"
	"strings"
	"testing"
)

// TestTrackingRedirect: a RESP2 client gets its invalidations by way of another connection.
func TestTrackingRedirect(t *testing.T) {
	s := startServer(t, nil)
	a, b, c := newWire(t, s.Dial()), newWire(t, s.Dial()), newWire(t, s.Dial())
	id := b.do("CLIENT ID")
	b.do("SUBSCRIBE __redis__:invalidate")
	a.do("CLIENT TRACKING ON REDIRECT " + id)
	a.do("GET k")
	c.do("SET k 1")
	if got := b.read(); got != `["message" "__redis__:invalidate" ["k"]]` {
		t.Error(got)
	}
	a.do("GET k")
	c.do("FLUSHALL")
	if got := b.read(); got != `["message" "__redis__:invalidate" (nil array)]` {
		t.Error(got)
	}
	b.conn.Close()
	for c.do("CLIENT LIST ID "+id) != `""` {
	}
	a.do("HELLO 3")
	a.do("GET k")
	c.do("SET k 1")
	if got := a.read(); got != `>["tracking-redir-broken" `+id+`]` {
		t.Error(got)
	}
	if got := a.do("CLIENT TRACKINGINFO"); got != `{"flags" ~["on" "broken_redirect"] "redirect" `+id+` "prefixes" []}` {
		t.Error(got)
	}
}

// TestTrackingTableIsBounded: keys beyond tracking-table-max-keys are given up, and their clients told so.
func TestTrackingTableIsBounded(t *testing.T) {
	s := startServer(t, nil)
	a := newWire(t, s.Dial())
	a.do("CONFIG SET tracking-table-max-keys 1")
	a.do("HELLO 3")
	a.do("CLIENT TRACKING ON")
	a.do("GET one")
	a.send("GET two")
	first, second := a.read(), a.read()
	if first != "null" || second != `>["invalidate" ["one"]]` && second != `>["invalidate" ["two"]]` {
		t.Error(first, second)
	}
}

// A client is told of a key that it has read, also if an earlier message about it was undone.
func TestInvalidationsAfterAnUndo(t *testing.T) {
	s := startServer(t, nil)
	c := newWire(t, s.Dial())
	c.do("HELLO 3")
	c.do("SUBSCRIBE news")
	c.do("CLIENT TRACKING on")
	c.queue("PUBLISH news first", `EVAL "redis.call('GET', 'a') redis.call('SET', 'a', 1) redis.call('GET', 'b') redis.rollback('no')" 0`,
		"GET a", "SET a 2", "GET a", "SET a 3")
	c.send("EXEC")
	c.send("ECHO last")
	got := []string{c.read()}
	for got[len(got)-1] != `"last"` {
		got = append(got, c.read())
	}
	if n := strings.Count(fmt.Sprint(got), `["invalidate" ["a"]]`); n != 1 {
		t.Errorf("%d messages about a, want 1: %s", n, got)
	}
}

// BenchmarkInvalidations: a script changes many keys that a client is told of. The time for each must not grow with their number.
func BenchmarkInvalidations(b *testing.B) {
	for _, mode := range []string{"on", "on BCAST"} {
		for _, n := range []int{1000, 30_000} {
			b.Run(fmt.Sprintf("%s/%d", mode, n), func(b *testing.B) {
				s := startServer(b, nil)
				reader, writer := newWire(b, s.Dial()), newWire(b, s.Dial())
				reader.do("HELLO 3")
				reader.do("CLIENT TRACKING " + mode)
				messages := 1
				if mode == "on" {
					messages = n
				}
				for b.Loop() {
					reader.do(fmt.Sprintf(`EVAL_RO "for i = 1, %d do redis.call('GET', i) end" 0`, n))
					writer.do(fmt.Sprintf(`EVAL "for i = 1, %d do redis.call('SET', i, i) end" 0`, n))
					for range messages {
						reader.read()
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/key")
			})
		}
	}
}
