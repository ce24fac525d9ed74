package clients

// A metered service with a ledger: it tops up, charges and numbers invoices while leaders are killed and the store of call ids is full.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const (
	orderPayment = 10
	orderPrice   = 7
)

// untilDone repeats a step of the application until it succeeds.
func untilDone(t *testing.T, what string, step func() error) {
	var err error
	for range testwait.Polls() {
		if err = step(); err == nil {
			return
		}
	}
	t.Errorf("%s: %v", what, err)
}

// bill pays for one order, charges it, and returns the number of its invoice.
func bill(t *testing.T, c *client.Client, credit *client.Balance, order string) (invoice int64) {
	ctx := t.Context()
	untilDone(t, "top up "+order, func() error {
		_, _, err := credit.TopUp(ctx, order, orderPayment)
		return err
	})
	untilDone(t, "charge "+order, func() error {
		err := credit.Do(ctx, order, orderPrice-1, time.Second, func(ctx context.Context, h *client.Hold) error {
			_, err := h.Settle(ctx, orderPrice)
			return err
		})
		if errors.Is(err, client.ErrSettled) {
			return nil
		}
		return err
	})
	untilDone(t, "number "+order, func() (err error) {
		invoice, err = c.Sequence(ctx, "invoices", 1)
		if unknown, ok := errors.AsType[*client.UnknownOutcomeError](err); ok {
			ctx = client.WithCallID(t.Context(), unknown.CallID)
		}
		return err
	})
	return invoice
}

func TestBillingThroughFailovers(t *testing.T) {
	const workers, ordersPerLeader = 8, 300
	cluster := proctest.StartCluster(t, proctest.Build(t), 3, "--set", "call-id-max-memory=16kb")
	rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: cluster.Addrs})
	defer rdb.Close()
	c, ctx := client.New(rdb, client.Options{}), t.Context()
	credit := client.NewBalance(c, "ann", client.BalanceOptions{})

	var invoices []int64
	withOwnID := func(n int) (int64, error) {
		return c.Sequence(client.WithCallID(ctx, fmt.Sprint("own-", n)), "invoices", 1)
	}
	for {
		invoice, err := withOwnID(len(invoices))
		if redis.HasErrorPrefix(err, "NOCALLID") {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		invoices = append(invoices, invoice)
	}
	own := slices.Clone(invoices)

	var mu sync.Mutex
	var orders atomic.Int64
	var stop atomic.Bool
	var running sync.WaitGroup
	finish := func() { stop.Store(true); running.Wait() }
	defer finish()
	for w := range workers {
		running.Go(func() {
			for n := 0; !stop.Load() && !t.Failed(); n++ {
				invoice := bill(t, c, credit, fmt.Sprintf("order-%d-%d", w, n))
				mu.Lock()
				invoices = append(invoices, invoice)
				mu.Unlock()
				orders.Add(1)
			}
		})
	}
	for kills := 0; ; kills++ {
		enough := orders.Load() + ordersPerLeader
		proctest.Await(t, "more orders", func() bool { return orders.Load() >= enough })
		if kills == 3 {
			break
		}
		leader := cluster.Leader(t)
		cluster.Nodes[leader].Kill()
		cluster.Start(t, leader)
		cluster.AwaitWhole(t)
	}
	finish()

	if state, err := credit.Get(ctx); err != nil || state.Balance != orders.Load()*(orderPayment-orderPrice) || state.Held != 0 {
		t.Errorf("after %d orders, the balance is %+v, %v", orders.Load(), state, err)
	}
	slices.Sort(invoices)
	for i, invoice := range invoices {
		if invoice != int64(i+1) {
			t.Fatalf("invoice %d of %d has the number %d", i+1, len(invoices), invoice)
		}
	}
	for n, want := range own {
		if got, err := withOwnID(n); got != want || err != nil {
			t.Fatalf("the repeat of id %d got %d, %v; want %d", n, got, err, want)
		}
	}
	if _, err := withOwnID(len(own)); !redis.HasErrorPrefix(err, "NOCALLID") {
		t.Errorf("the store is not full: a new id got %v", err)
	}
	if last, err := rdb.Get(ctx, "seq:{invoices}").Int(); last != len(invoices) {
		t.Errorf("%d numbers were drawn for %d invoices: %v", last, len(invoices), err)
	}
}
