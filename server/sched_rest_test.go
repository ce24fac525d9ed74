package server

import (
	"sync/atomic"
	"testing"

	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/tests/testutil/testwait"
)

// restCounter counts the loop's polls and rests since its last event.
type restCounter struct {
	transport.Kernel
	polls, rests atomic.Int64
	repeated     atomic.Bool
}

func (k *restCounter) Wait(dst []poll.Event, timeout int) ([]poll.Event, error) {
	events, err := k.Kernel.Wait(dst, timeout)
	if k.polls.Add(1); len(events) > 0 {
		k.polls.Store(0)
		k.rests.Store(0)
	}
	return events, err
}

func (k *restCounter) Rest(int64, int64) {
	if k.rests.Add(1) > 1 {
		k.repeated.Store(true)
	}
}

func TestScriptYieldsItsCPUOnceAfterAReply(t *testing.T) {
	o := Options{Addr: "127.0.0.1:0", Dir: t.TempDir(), Config: testConfig()}
	o.Config["io-threads"] = "1" // the events of other threads bypass the kernel
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	k := &restCounter{Kernel: s.sockets.Kernel}
	s.sockets.mu.Lock()
	s.sockets.Kernel = k
	s.sockets.mu.Unlock()
	s.Start()
	t.Cleanup(s.Close)

	slow, c := startSlow(t, s, "", ""), newWire(t, dialNet(t, s.Addr()))
	for range 3 {
		c.expect("PING", "PONG")
		testwait.For(t, "the script to yield its CPU", func() bool { return k.polls.Load() > 20 && k.rests.Load() > 0 })
	}
	if k.repeated.Load() {
		t.Error("the script yielded its CPU again, although no client was served")
	}
	slow.end()
}
