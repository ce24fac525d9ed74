package server

import (
	"context"
	"os"
	"syscall"
	"testing"

	"github.com/evald/evald/internal/testutil/testwait"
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
