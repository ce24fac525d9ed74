package server

import (
	"bytes"
	"testing"

	"github.com/evald/evald/engine/command"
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
		readers := []*wire{c.dial(0), c.dial(1)}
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

func TestEventsAndMessagesKeepTheOrderOfTheirCommands(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["notify-keyspace-events"] = "Eg$" })
	w, subscriber := newWire(t, s.Dial()), newWire(t, s.Dial())
	subscriber.do("PSUBSCRIBE *")
	w.queue("PUBLISH a 1", "SET k 2", "PUBLISH b 3", "PUBLISH c 4", "DEL k", "SET k 6", "PUBLISH d 7")
	w.do("EXEC")
	for _, want := range []string{`"a" "1"`, `"__keyevent@0__:set" "k"`, `"b" "3"`, `"c" "4"`, `"__keyevent@0__:del" "k"`,
		`"__keyevent@0__:set" "k"`, `"d" "7"`} {
		subscriber.reads(`["pmessage" "*" ` + want + "]")
	}
}

// The estimate of a unit's messages reaches the limit long before their output would.
func TestSubscriberWhoseMessagesAreDroppedIsClosed(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["client-output-buffer-limit"] = "pubsub 100kb 0 0" })
	w, subscriber := newWire(t, s.Dial()), newWire(t, s.Dial())
	subscriber.do("SUBSCRIBE c")
	w.args("EVAL", "for i = 1, 5000 do redis.call('PUBLISH', 'c', 'x') end", "0")
	w.expect("PUBSUB NUMSUB c", `["c" 0]`)
}

func TestDroppedRepliesLeaveTheMessages(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	for _, line := range []string{"HELLO 3", "CLIENT TRACKING ON", "GET k", "SUBSCRIBE news"} {
		w.do(line)
	}
	w.pipeline("CLIENT REPLY OFF; SET k v; PUBLISH news own; CLIENT REPLY ON")
	w.reads(`>["invalidate" ["k"]]`, ">"+news("own"), "OK")
}

func TestReplyThatIsTakenBackLeavesTheInvalidationsOfItsEviction(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["maxmemory-policy"] = "volatile-lru" })
	w := newWire(t, s.Dial())
	for _, line := range []string{"HELLO 3", "SET k v EX 1000", "SETRANGE k 900000 x", "SETRANGE big 200000 x", "CLIENT TRACKING ON",
		"STRLEN k", "CONFIG SET max-unit-bytes 100kb"} {
		w.do(line)
	}
	s.Do(func() { // the end of a turn would evict too
		s.config.MaxMemory = int(s.memory.used()) - 1000
		s.execute(s.clients.all[0], bytes.Fields([]byte("COPY big copy")))
		s.config.MaxMemory = 0
	})
	w.reads(`>["invalidate" ["k"]]`, "-"+command.ErrUnitTooLarge.Error())
}
