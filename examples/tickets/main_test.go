package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

func TestLibrary(t *testing.T) {
	evald := proctest.Build(t)
	for _, command := range []string{"check", "test"} {
		if out, err := proctest.Command(evald, command, ".").CombinedOutput(); err != nil {
			t.Errorf("evald %s: %v\n%s", command, err, out)
		}
	}
	want, err := proctest.Command(evald, "generate", "go", ".").Output()
	if err != nil {
		t.Fatalf("evald generate: %v", err)
	}
	if got, err := os.ReadFile("functions/functions.go"); err != nil || !bytes.Equal(got, want) {
		t.Errorf("functions/functions.go is stale: run go generate ./examples/tickets (read error: %v)", err)
	}
}

// ledger records the customers of each seat.
type ledger struct {
	mu    sync.Mutex
	seats map[string][]string
}

// add returns how many seats have a customer.
func (l *ledger) add(seat, customer string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.seats[seat], customer) {
		l.seats[seat] = append(l.seats[seat], customer)
	}
	return len(l.seats)
}

func (l *ledger) of(seat string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.seats[seat])
}

// TestFailover lets four customers compete for each seat, and kills the leader when half of the seats are sold.
func TestFailover(t *testing.T) {
	const seats, wanted = 100, 80
	cluster := proctest.StartCluster(t, proctest.Build(t), 3)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	leader := cluster.Leader(t)
	rdb := connect(slices.Concat(cluster.Addrs[leader:], cluster.Addrs[:leader])) // the kill breaks every connection
	defer rdb.Close()
	s, err := openShop(ctx, rdb, seats)
	if err != nil {
		t.Fatal(err)
	}
	sold, confirmed := &ledger{seats: map[string][]string{}}, &ledger{seats: map[string][]string{}}
	worker := s.confirm(ctx, func(_ context.Context, seat, customer string) error {
		confirmed.add(seat, customer)
		return nil
	})
	defer worker.Stop(ctx)
	web := httptest.NewServer(s.handler(client.GCRA{Count: 1, Period: time.Hour, Burst: 10000}))
	defer web.Close()

	left, stopFollowing := follow(t, web.URL)
	defer stopFollowing()
	proctest.Await(t, "the first count", func() bool { return left.Load() == seats })

	var buyers sync.WaitGroup
	kill := sync.OnceFunc(cluster.Nodes[leader].Kill)
	for _, customer := range []string{"ann@example.com", "bob@example.com", "cy@example.com", "di@example.com"} {
		buyers.Go(func() {
			for n := 1; n <= wanted; n++ {
				seat := strconv.Itoa(n)
				status, err := purchase(ctx, web.URL, seat, customer)
				if status != http.StatusOK && status != http.StatusConflict {
					t.Errorf("%s buys seat %s: status %d, %v", customer, seat, status, err)
					return
				}
				if status == http.StatusOK && sold.add(seat, customer) >= wanted/2 {
					kill()
				}
			}
		})
	}
	buyers.Wait()

	proctest.Await(t, "an empty queue", func() bool {
		q, err := client.NewQueue(s.patterns, show).Inspect(ctx)
		return err == nil && q.Waiting+q.Delayed+q.Leased == 0
	})
	for n := 1; n <= wanted; n++ {
		seat := strconv.Itoa(n)
		owner, err := rdb.Get(ctx, "shop:seat:{gala}:"+seat).Result()
		if want := []string{owner}; err != nil || !slices.Equal(sold.of(seat), want) || !slices.Equal(confirmed.of(seat), want) {
			t.Fatalf("seat %s: stored for %q (%v), sold to %v, confirmed to %v; want one customer", seat, owner, err,
				sold.of(seat), confirmed.of(seat))
		}
	}
	proctest.Await(t, "the final count", func() bool { return left.Load() == seats-wanted })

	if n, err := rdb.Exists(ctx, "shop:rl:buy:gcra:{127.0.0.1}").Result(); n != 1 {
		t.Errorf("the rate limiter has counted no purchase: %v", err)
	}
	if _, err := openShop(ctx, rdb, seats); err != nil {
		t.Errorf("a second start: %v", err)
	}
	for seat, want := range map[string]int{"101": http.StatusNotFound, "front": http.StatusBadRequest} {
		if status, err := purchase(ctx, web.URL, seat, "ann@example.com"); status != want {
			t.Errorf("buy seat %s: status %d, %v, want %d", seat, status, err, want)
		}
	}
}

// purchase buys a seat, and repeats the request while the shop answers "try again".
func purchase(ctx context.Context, shop, seat, customer string) (status int, err error) {
	for ctx.Err() == nil {
		r, err := http.PostForm(shop+"/seats/"+seat, url.Values{"customer": {customer}})
		if err != nil {
			return 0, err
		}
		r.Body.Close()
		if r.StatusCode != http.StatusServiceUnavailable {
			return r.StatusCode, nil
		}
	}
	return 0, ctx.Err()
}

// follow keeps the newest count of one event stream. It does not reconnect, so the stream must survive the failover.
func follow(t *testing.T, shop string) (left *atomic.Int64, stop func() error) {
	r, err := http.Get(shop + "/left")
	if err != nil {
		t.Fatal(err)
	}
	left = new(atomic.Int64)
	go func() {
		for lines := bufio.NewScanner(r.Body); lines.Scan(); {
			var n int64
			if _, err := fmt.Sscanf(lines.Text(), "data: %d", &n); err == nil {
				left.Store(n)
			}
		}
	}()
	return left, r.Body.Close
}
