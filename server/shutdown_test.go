package server

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// interruptScript returns a script that delays a shutdown. The server has got what one Ctrl-C sends to a shard, and a later SIGTERM.
func interruptScript(t *testing.T) (script *slowScript, signals chan<- os.Signal) {
	s := startServer(t, func(o *Options) { o.Config["shutdown-timeout"], o.Config["busy-reply-threshold"] = "600", "600000" })
	script = startSlow(t, s, "redis.call('INCR', 'a')", "return 7")
	ctx, cancel := context.WithCancel(t.Context())
	received := make(chan os.Signal)
	go s.stopOn(ctx, received)
	cancel()
	for _, sig := range []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGTERM} {
		select {
		case received <- sig:
		case <-s.ending.done:
			t.Fatal("the server has not waited for the script")
		}
	}
	s.await(t, "the shutdown", func() bool { return s.ending.deadline != 0 })
	return script, received
}

func TestShutdownWaitsForAScript(t *testing.T) {
	script, _ := interruptScript(t)
	newWire(t, script.s.Dial()).expect("SHUTDOWN ABORT", "-"+errShutdownAbort.Error())
	newWire(t, script.s.Dial()).send("SUBSCRIBE go")
	if got := script.read(); got != "7" {
		t.Errorf("the script's reply is %s, want 7", got)
	}
}

func TestSecondInterruptStopsAScript(t *testing.T) {
	script, signals := interruptScript(t)
	signals <- os.Interrupt
	testwait.For(t, "the server to end", func() bool { return !script.s.Do(func() {}) })
}

func TestShutdownStopsNoQueuedScript(t *testing.T) {
	script, _ := interruptScript(t)
	s := script.s
	queued := newWire(t, s.Dial())
	queued.send(`EVAL "redis.call('INCR', 'a') while redis.call('PUBSUB', 'NUMSUB', 'next')[2] == 0 do end return 8" 0`)
	s.await(t, "the second script", func() bool { return len(s.preempt.waits) == 1 })
	newWire(t, s.Dial()).send("SUBSCRIBE go")
	if got := script.read(); got != "7" {
		t.Errorf("the first script's reply is %s, want 7", got)
	}
	if !s.Do(func() {}) {
		t.Fatal("the server has not waited for the second script")
	}
	newWire(t, s.Dial()).send("SUBSCRIBE next")
	if got := queued.read(); got != "8" {
		t.Errorf("the second script's reply is %s, want 8", got)
	}
}

// The reader must not stall for a second of real time.
func TestShutdownSendsLongReplies(t *testing.T) {
	testtier.Slow(t)
	const size = 48 << 20
	for _, threads := range []string{"1", "4"} {
		t.Run("io-threads "+threads, func(t *testing.T) {
			s := startServer(t, func(o *Options) {
				o.Addr, o.Config["shutdown-timeout"], o.Config["io-threads"] = "127.0.0.1:0", "600", threads
			})
			reader, stalled := newWire(t, dialNet(t, s.Addr())), newWire(t, dialNet(t, s.Addr()))
			reader.expect(fmt.Sprint("SETRANGE big ", size-1, " x"), fmt.Sprint(size))
			reader.send("GET big")
			stalled.send("GET big")
			s.await(t, "two full sockets", func() bool {
				return len(s.clients.all) == 2 && !slices.ContainsFunc(s.clients.all, func(c *conn) bool { return !c.awaitsRoom() })
			})
			s.Do(func() { s.stop("the test"); s.stopRequested() })
			if n, err := io.Copy(io.Discard, reader.r); n < size || err != nil {
				t.Errorf("the client got %d of %d bytes, and %v", n, size, err)
			}
			testwait.For(t, "the server to end", func() bool { return !s.Do(func() {}) })
		})
	}
}
