package proctest

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A Ledger records the outcomes of one client's writes, which it numbers from 1 and sends once each. A write that was acknowledged
// must be stored. One that failed has an unknown outcome: it may be stored, also after later ones.
//
// The zero value is ready. One goroutine writes, and any may call the other methods.
type Ledger struct {
	mu       sync.Mutex
	sent     int
	acked    []int
	times    []time.Time // of acked
	failures map[string]int
}

// Write calls write with the next number, and records and returns its result.
func (l *Ledger) Write(write func(n int) error) error {
	l.mu.Lock()
	l.sent++
	n := l.sent
	l.mu.Unlock()
	err := write(n)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil {
		l.acked, l.times = append(l.acked, n), append(l.times, time.Now())
		return nil
	}
	if l.failures == nil {
		l.failures = map[string]int{}
	}
	l.failures[respclient.RootCause(err).Error()]++
	return err
}

// Run repeats Write, at most once per interval, until ctx ends.
func (l *Ledger) Run(ctx context.Context, interval time.Duration, write func(n int) error) {
	pace := time.NewTicker(testwait.Workload(interval))
	defer pace.Stop()
	for ; ctx.Err() == nil; <-pace.C {
		_ = l.Write(write)
	}
}

// Acknowledged returns the number of acknowledged writes.
func (l *Ledger) Acknowledged() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.acked)
}

// History returns the time of each acknowledgement, and how often each error has occurred.
func (l *Ledger) History() (acknowledged []time.Time, failures map[string]int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.times), maps.Clone(l.failures)
}

// AwaitWrites waits until n more writes are acknowledged.
func (l *Ledger) AwaitWrites(tb testing.TB, n int) {
	tb.Helper()
	goal := l.Acknowledged() + n
	Await(tb, fmt.Sprint(n, " more acknowledged writes"), func() bool { return l.Acknowledged() >= goal })
}

// Check compares the numbers that read finds on a server with the ledger. The writes that were acknowledged before the call must be
// there in order. No number may be there twice, or without having been sent.
func (l *Ledger) Check(read func() []string) error {
	l.mu.Lock()
	missing := l.acked
	l.mu.Unlock()
	stored := read()
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := map[int]bool{}
	for _, text := range stored {
		n, err := strconv.Atoi(text)
		switch {
		case err != nil || n < 1 || n > l.sent:
			return fmt.Errorf("%q is stored, but was never written", text)
		case seen[n]:
			return fmt.Errorf("write %d is stored twice", n)
		case len(missing) > 0 && missing[0] == n:
			missing = missing[1:]
		}
		seen[n] = true
	}
	if len(missing) > 0 {
		return fmt.Errorf("the acknowledged write %d is lost or out of order", missing[0])
	}
	return nil
}

// Verify ends the test unless Check accepts the elements of a command's reply.
func (l *Ledger) Verify(c *Conn, line string, args ...string) {
	c.TB.Helper()
	err := l.Check(func() (stored []string) {
		for _, v := range c.Do(line, args...).Elems {
			stored = append(stored, v.Text)
		}
		return stored
	})
	if err != nil {
		c.TB.Fatalf("%s: %s %q: %v", c.Addr, line, args, err)
	}
}
