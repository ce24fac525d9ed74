package server

import (
	"strings"
	"testing"
)

// A client that reacts to a message must not find an older value in its cache. A follower applies many of the leader's commands as one
// unit, as it does those of a script.
func TestInvalidationsPrecedeMessages(t *testing.T) {
	c := newFakeCluster(t, 2, func(o *Options) { o.Config["notify-keyspace-events"] = "Kg" })
	w := c.dial(0)
	for _, x := range []struct{ script, invalidation, message string }{
		{"redis.call('SET', 'k', 2) redis.call('DEL', 'gone')", `["k"]`, `"__keyspace@0__:gone" "del"`},
		{"redis.call('SET', 'k', 2) redis.call('PUBLISH', 'news', 'k')", `["k"]`, `"news" "k"`},
		{"redis.call('FLUSHDB') redis.call('PUBLISH', 'news', 'all')", "null", `"news" "all"`},
	} {
		w.until("OK", "SET k 1")
		w.expect("SET gone 1", "OK")
		c.agree()
		readers := []*wire{c.dial(0)}
		if !strings.Contains(x.script, "PUBLISH") { // its message is not in the log
			readers = append(readers, c.dial(1))
		}
		for _, r := range readers {
			for _, line := range []string{"READONLY", "HELLO 3", "CLIENT TRACKING ON", "GET k", "SUBSCRIBE news", "SUBSCRIBE __keyspace@0__:gone"} {
				r.do(line)
			}
		}
		w.args("EVAL", x.script, "0")
		for node, r := range readers {
			if got, want := r.read()+r.read(), `>["invalidate" `+x.invalidation+`]>["message" `+x.message+"]"; got != want {
				t.Errorf("node %d, %s: got %s, want %s", node, x.script, got, want)
			}
		}
	}
}
