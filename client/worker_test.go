package client

import (
	"context"
	"strings"
	"testing"
	"time"
)

// The behaviour that all clients share is in tests/generated/scenarios/worker.txt.

func TestWorkerRetriesAfterPanic(t *testing.T) {
	both(t, func(t *testing.T, c *Client) {
		ctx, q := t.Context(), NewQueue(c, name())
		tries := make(chan int64, 3)
		w := q.Work(ctx, func(_ context.Context, j Job) error {
			tries <- j.Try
			if j.Try < 3 {
				panic("planted")
			}
			return nil
		}, WorkerOptions{Backoff: time.Millisecond, CheckInterval: time.Hour})
		await := func(want int64) {
			t.Helper()
			select {
			case got := <-tries:
				if got != want {
					t.Fatalf("try = %d, want %d", got, want)
				}
			case <-time.After(time.Minute):
				t.Fatalf("try %d did not start", want)
			}
		}
		if _, err := q.Add(ctx, "j", "p", JobOptions{MaxTries: 2}); err != nil {
			t.Fatal(err)
		}
		await(1)
		await(2)
		var dead []DeadJob
		for err := error(nil); len(dead) == 0; {
			if dead, err = q.Dead(ctx, 0, 10); err != nil {
				t.Fatal(err)
			}
		}
		if dead[0] != (DeadJob{"j", "p", 2, dead[0].Died}) || dead[0].Died.Year() < 2020 {
			t.Errorf("Dead = %v, want j after 2 tries", dead)
		}
		if ok, err := q.Retry(ctx, "j", 1); !ok || err != nil {
			t.Fatalf("Retry = %v, %v", ok, err)
		}
		await(3)
		if err := w.Stop(ctx); err != nil {
			t.Fatal(err)
		}
		if state, err := q.Inspect(ctx); err != nil || state != (QueueState{Next: -time.Millisecond}) {
			t.Errorf("Inspect = %+v, %v, want an empty queue", state, err)
		}
		if _, err := q.Retry(ctx, "j", 0); err == nil || !strings.Contains(err.Error(), "tries must be") {
			t.Errorf("Retry with 0 tries: %v", err)
		}
	})
}

func TestWorkerBackoff(t *testing.T) {
	o := WorkerOptions{}.withDefaults()
	for try, full := range map[int64]time.Duration{1: time.Second, 4: 8 * time.Second, 11: 10 * time.Minute, 5000: 10 * time.Minute} {
		seen := map[time.Duration]bool{}
		for range 100 {
			d := o.backoff(try)
			if seen[d] = true; d < full/2 || d > full {
				t.Fatalf("backoff(%d) = %v, want %v to %v", try, d, full/2, full)
			}
		}
		if len(seen) == 1 {
			t.Errorf("backoff(%d) has no jitter", try)
		}
	}
}
