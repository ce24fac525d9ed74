package redial

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// With a dead first name server every lookup takes 5 s. Only the first caller waits for that.
func TestSlowLookups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lookups atomic.Int32
		r := Resolver{Lookup: func(string) ([]string, error) {
			n := lookups.Add(1)
			if <-time.After(5 * time.Second); n == 2 {
				return nil, errors.New("timeout")
			}
			return []string{fmt.Sprint("10.0.0.", n)}, nil
		}}
		for _, step := range []struct {
			after, waits time.Duration
			want         string
		}{{0, 5 * time.Second, "10.0.0.1"}, {time.Second, refreshWait, "10.0.0.1"}, {0, 0, "10.0.0.1"},
			{10 * time.Second, refreshWait, "10.0.0.1"}, {5 * time.Second, 0, "10.0.0.3"}} {
			<-time.After(step.after)
			start := time.Now()
			got, err := r.Addresses(t.Context(), "a")
			if err != nil || got[0] != step.want || time.Since(start) != step.waits {
				t.Errorf("got %v, %v after %v; want %s after %v", got, err, time.Since(start), step.want, step.waits)
			}
		}
	})
}
