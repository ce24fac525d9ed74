package server

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/transport"
)

// TestMessagesOfOneUnitAreBounded: a client that will be closed for its output gets no more messages, all count for the unit, and what is
// undone counts no longer.
func TestMessagesOfOneUnitAreBounded(t *testing.T) {
	ks := engine.New(engine.Options{Random: rand.New(rand.NewPCG(1, 2)).Uint64})
	s := &Server{ks: ks, config: config.New(ks)}
	s.wire()
	s.config.OutputLimits[config.ClassPubSub].Hard = 1 << 20
	c := &conn{s: s, transport: transport.None{}}
	s.hub.Add(c, pubsub.Channels, []byte("news"))
	s.hub.Add(c, pubsub.Patterns, []byte("n*"))
	ks.BeginTurn(1)
	ks.Begin(true)
	payload := bytes.Repeat([]byte("x"), 100_000)
	save := ks.Savepoint()
	for range 1000 {
		if n := s.hub.Deliver(&pubsub.Message{Channel: []byte("news"), Payload: payload}); n != 2 {
			t.Fatalf("%d clients got a message, not 2", n)
		}
	}
	if n := s.pushes.list.len(); n != 12 { // the last one closes it
		t.Errorf("%d messages of 100 kB wait for a client that may have 1 MB", n)
	}
	if n := ks.Held(); n < 1_600_000 || n > 2_000_000 { // every payload once for both messages, and every message for the client
		t.Errorf("%d bytes count for the unit", n)
	}
	ks.RollbackTo(save)
	s.pushes.drop(0)
	if n := ks.Held(); n != 0 || c.usage.queued != 0 || s.pushes.list.len() != 0 {
		t.Errorf("undone, the unit holds %d bytes, and %d wait for the client", n, c.usage.queued)
	}
	ks.End()
}

// TestTransactionsAreBounded: undo of a transaction may not take any amount of memory, whatever it leaves.
func TestTransactionsAreBounded(t *testing.T) {
	s := startServer(t, nil)
	w := newWire(t, s.Dial())
	w.do("CONFIG SET max-unit-bytes 100kb")
	for _, c := range []struct {
		times  int
		within bool
	}{{5, true}, {20, false}} {
		w.do("MULTI")
		w.do("SET left 1")
		for range c.times {
			w.do("SETRANGE k 90000 x")
			w.do("DEL k")
		}
		got := w.do("EXEC")
		if within := !strings.HasPrefix(got, "-EXECABORT Transaction discarded because of: the transaction exceeds max-unit-bytes"); within != c.within {
			t.Errorf("%d times: %.100s", c.times, got)
		}
		if keys := w.do("DEL left"); (keys == "1") != c.within {
			t.Errorf("%d times: the transaction left %s keys", c.times, keys)
		}
	}
}
