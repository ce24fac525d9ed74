package client

import (
	"context"
	"errors"
	"io"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/testwait"
)

type fakeRequest = func(ctx context.Context) error

func unanswered(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }

func failsWith(err error) fakeRequest { return func(context.Context) error { return err } }

func answeredAfter(d time.Duration) fakeRequest {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// testGuard runs f on a fake clock.
func testGuard(t *testing.T, f func(t *testing.T, g *guard)) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := loggingOptions()
		f(t, New(nil, o).newGuard("down", 0))
	})
}

func TestCheckTellsOutagesFromBacklogs(t *testing.T) {
	alive, full := answeredAfter(time.Millisecond), failsWith(redis.ErrPoolExhausted)
	for name, c := range map[string]struct {
		request, probe fakeRequest
		want           error
		after          time.Duration
	}{
		"silent server":              {unanswered, unanswered, errNoReply, defaultTimeout},
		"slow connection":            {answeredAfter(time.Second), alive, nil, time.Second},
		"stuck connection":           {unanswered, alive, errOverloaded, maxBacklog * defaultTimeout},
		"dropped connection":         {failsWith(io.EOF), alive, errOverloaded, 0},
		"crashed server":             {failsWith(io.EOF), failsWith(io.EOF), errNoReply, defaultTimeout},
		"pool that other users hold": {full, full, errOverloaded, 2 * defaultTimeout},
	} {
		testGuard(t, func(t *testing.T, g *guard) {
			start := time.Now()
			err := g.check(t.Context(), "ann", c.request, c.probe)
			took := time.Since(start)
			if !errors.Is(err, c.want) || isOutage(err) != (c.want == errNoReply) || took < c.after || took > c.after+3*tickInterval {
				t.Errorf("%s: %v after %v, want %v after %v", name, err, took, c.want, c.after)
			}
		})
	}
}

// The driver gives up after 400 ms. From then on the server is busy with abandoned requests, and no reply is seen.
func TestDriverTimeoutDuringAStall(t *testing.T) {
	for lastReply, want := range map[time.Duration]error{20 * time.Millisecond: errNoReply, 250 * time.Millisecond: errOverloaded} {
		testGuard(t, func(t *testing.T, g *guard) {
			go g.check(t.Context(), "ann", answeredAfter(lastReply), unanswered)
			timesOut := func(context.Context) error {
				time.Sleep(testwait.Virtual(400 * time.Millisecond))
				return os.ErrDeadlineExceeded
			}
			if err := g.check(t.Context(), "ann", timesOut, unanswered); !errors.Is(err, want) {
				t.Errorf("last reply after %v: got %v, want %v", lastReply, err, want)
			}
		})
	}
}

func TestSilenceAfterABacklogBecomesAnOutage(t *testing.T) {
	testGuard(t, func(t *testing.T, g *guard) {
		g.check(t.Context(), "ann", unanswered, answeredAfter(time.Millisecond))
		if err := g.check(t.Context(), "ann", unanswered, unanswered); !errors.Is(err, errOverloaded) {
			t.Errorf("right after the backlog: %v, want %v", err, errOverloaded)
		}
		time.Sleep(testwait.Virtual((maxBacklog - 1) * defaultTimeout))
		if err := g.check(t.Context(), "ann", unanswered, unanswered); !isOutage(err) {
			t.Errorf("later: %v, want an outage", err)
		}
	})
}

func TestSilentShardIsAnOutageWhileOthersReply(t *testing.T) {
	testGuard(t, func(t *testing.T, g *guard) {
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if err := g.check(ctx, strconv.Itoa(i), answeredAfter(time.Millisecond), unanswered); err != nil {
					t.Errorf("a request to the healthy shard: %v", err)
					return
				}
			}
		})
		for range 2 * maxTimeouts {
			start, limit := time.Now(), testwait.Virtual(defaultTimeout+3*tickInterval)
			if err := g.check(ctx, "ann", unanswered, unanswered); !isOutage(err) || time.Since(start) > limit {
				t.Errorf("%v after %v, want an outage after %v", err, time.Since(start), defaultTimeout)
			}
		}
		stop()
		wg.Wait()
	})
}

func TestBreakerOfAnOldOutageLetsNoBurstPass(t *testing.T) {
	testGuard(t, func(t *testing.T, g *guard) {
		for range maxTimeouts {
			g.run(t.Context(), unanswered)
		}
		time.Sleep(testwait.Virtual(time.Minute))
		var wg sync.WaitGroup
		var skipped atomic.Int32
		for range 100 {
			wg.Go(func() {
				if g.run(t.Context(), answeredAfter(time.Millisecond)) != nil {
					skipped.Add(1)
				}
			})
		}
		wg.Wait()
		if n := skipped.Load(); n != 0 {
			t.Errorf("%d requests were not sent, want 0", n)
		}
	})
}
