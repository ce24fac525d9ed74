package generated

// This file runs the shops of docs/build/checkout.md over every kind of connection. Each customer goes through the same purchases, and
// meets a fault at each step. A seed deals the faults out, so that every step meets every fault on each kind of connection. At the end,
// the server's books must equal the ledger of the warehouse and of the acknowledged calls. checkout_faults_test.go has the faults.

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

const checkoutGuide = "../../docs/build/checkout.md"

var prices = map[string]int64{"sword": 800, "relic": 100} // the relic is sold out

// purchases are a customer's requests, with the status that each must end with and the steps at which it can meet a fault.
var purchases = []struct {
	shopCall
	status string
	steps  []string
}{
	{shopCall{Call: "pay", ID: "payment", Amount: 1000}, "200", []string{"balance_top_up"}},
	{shopCall{Call: "buy", ID: "order-1", Item: "sword"}, "201", []string{"balance_checkout", "deliver", "balance_checkout_complete"}},
	{shopCall{Call: "buy", ID: "order-2", Item: "relic"}, "410", []string{"balance_checkout", "deliver", "balance_checkout_abort"}},
	{shopCall{Call: "buy", ID: "order-3", Item: "sword"}, "402", []string{"balance_checkout"}},
	{shopCall{Call: "charge", ID: "fee-1", Amount: 50}, "200", []string{"balance_charge"}},
	{shopCall{Call: "charge", ID: "fee-2", Amount: 500}, "402", []string{"balance_charge"}},
	{shopCall{Call: "refund", ID: "order-1"}, "200", []string{"balance_refund"}}, // from here on, late copies would find funds
	{shopCall{Call: "buy", ID: "order-1", Item: "sword"}, "201", nil},
	{shopCall{Call: "buy", ID: "order-1", Item: "relic"}, "422", nil},
}

func TestCheckoutGuideHasTheExample(t *testing.T) {
	if block := blocks(t, checkoutGuide, "go")[0]; !strings.HasSuffix(fileText(t, "../../examples/checkout/shop.go"), block) {
		t.Errorf("examples/checkout/shop.go does not end with the guide's code:\n%s", block)
	}
}

func TestCheckoutMatrix(t *testing.T) {
	group := proctest.StartCluster(t, proctest.Build(t), 1, "--set", "sentinel-port=-1")
	evald, redis := startFaultyNetwork(t, group.Addrs[0]), startFaultyNetwork(t, redistest.Start(t))
	// Without call ids, nothing stops the late copy of a call that was refused.
	withoutIDs := []fault{requestCut, replyCut, duplicated, cancelled}
	for _, name := range runnerNames {
		t.Run(name, func(t *testing.T) {
			source := blocks(t, checkoutGuide, map[string]string{"go": "go", "ts": "js", "python": "python", "asyncio": "python"}[name])[0]
			current := shared(startCurrent(t, name, group.Addrs[0]))
			var running sync.WaitGroup
			play := func(title string, run runner, n *faultyNetwork, kind string, faults []fault) {
				running.Go(func() {
					t.Run(title, func(t *testing.T) { serveCustomers(t, openShop(t, run, n, kind, source), faults) })
				})
			}
			for _, kind := range connectionKinds[name] {
				play(kind, current, evald, kind, allFaults)
			}
			play("on Redis", current, redis, "plain", withoutIDs)
			if name == "python" || name == "asyncio" {
				play("oldest redis-py", shared(startRunner(t, name, group.Addrs[0])), evald, "plain", allFaults)
			}
			running.Wait()
		})
	}
}

// shared lets several goroutines use a runner.
func shared(run runner) runner {
	var mu sync.Mutex
	return func(t *testing.T, r request) []byte {
		mu.Lock()
		defer mu.Unlock()
		return run(t, r)
	}
}

// A shop is the guide's code in a runner, on one kind of connection.
type shop struct {
	t       *testing.T
	run     runner
	network *faultyNetwork
}

func openShop(t *testing.T, run runner, n *faultyNetwork, kind, source string) *shop {
	s := &shop{t, run, n}
	for _, r := range []request{
		{Op: "connect", As: t.Name() + " app", Args: s.encode(object{"over": n.connection(kind)})},
		{Op: "connect.shop", Self: t.Name() + " app", As: t.Name(),
			Args: s.encode(object{"source": source, "warehouse": n.warehouse, "prices": prices})},
	} {
		if result := run(t, r); string(result[:4]) != "null" {
			t.Fatalf("%s: %s", r.Op, result)
		}
	}
	return s
}

func (s *shop) encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		s.t.Fatal(err)
	}
	return text
}

func (s *shop) do(op string, args, result any) {
	if text := s.run(s.t, request{Op: "shop." + op, Self: s.t.Name(), Args: s.encode(args)}); json.Unmarshal(text, result) != nil {
		s.t.Fatalf("%s %v: %s", op, args, text)
	}
}

func (s *shop) start(c shopCall) (number int) {
	s.do("start", c, &number)
	return number
}

// result returns nil while the call is running.
func (s *shop) result(number int) (r *shopResult) {
	s.do("result", object{"number": number}, &r)
	return r
}

// serveCustomers serves one customer for each fault. Each step has its own seeded order of the faults.
func serveCustomers(t *testing.T, s *shop, faults []fault) {
	customers := make([]*customer, len(faults))
	for i := range customers {
		customers[i] = s.network.newCustomer(t)
	}
	rng := rand.New(rand.NewPCG(testseed.FirstOr(1), uint64(len(t.Name()))))
	for _, p := range purchases {
		for _, name := range p.steps {
			for i, n := range rng.Perm(len(faults)) {
				customers[i].plan(step{name, p.ID}, faults[n])
			}
		}
	}
	for _, c := range customers {
		for _, p := range purchases {
			p.User = c.name
			for _, r := range s.request(c, p.shopCall) {
				if r.Status != p.status || r.Status == "201" && r.Body != receipt(c.name, p.ID) {
					t.Fatalf("%+v got %+v, want the status %s\n%v", p.shopCall, r, p.status, c)
				}
			}
		}
		c.sendLateCopies()
		checkBooks(t, c)
	}
}

// request repeats a call as a browser does, and returns the final results of all attempts. If the customer's network holds a step back
// for it, the browser cancels its attempt and makes another at once.
func (s *shop) request(c *customer, call shopCall) (final []shopResult) {
	running, last := []int{s.start(call)}, shopResult{}
	for range testwait.Polls() {
		select {
		case release := <-c.heldBack:
			s.do("cancel", object{"number": running[len(running)-1]}, new(any))
			running = append(running, s.start(call))
			time.Sleep(testwait.Workload(100 * time.Millisecond))
			release()
		default:
		}
		running = slices.DeleteFunc(running, func(number int) bool {
			r := s.result(number)
			if r != nil && r.Error == "" && r.Status != "409" {
				final = append(final, *r)
			} else if r != nil {
				last = *r
			}
			return r != nil
		})
		switch {
		case len(running) > 0:
		case len(final) > 0:
			return final
		default:
			running = append(running, s.start(call))
		}
	}
	s.t.Fatalf("%+v does not end; its last result was %+v\n%v", call, last, c)
	return nil
}

// checkBooks compares the server's balance with the ledger: no charge is double, missing or unfunded, and nothing stays on hold.
func checkBooks(t *testing.T, c *customer) {
	wallet := client.NewBalance(c.network.direct, c.name, client.BalanceOptions{})
	var state client.BalanceState
	for range testwait.Polls() { // a client may end an attempt in the background
		if state, _ = wallet.Get(t.Context()); state.Held == 0 {
			break
		}
	}
	entries, err := wallet.History(t.Context())
	books := fmt.Sprintf("%+v", state)
	for _, e := range slices.Backward(entries) {
		books += fmt.Sprintf(", %s %s %d", e.Kind, e.ID, e.Balance)
	}
	const want = "{Balance:950 Held:0 Available:950}, top_up payment 1000, charge order-1 200, charge fee-1 150, refund order-1 950"
	if books != want || err != nil {
		t.Fatalf("the books are\n%s (%v), want\n%s\n%v", books, err, want, c)
	}
	c.mu.Lock()
	ledger, unmet := slices.Clone(c.ledger), len(c.faults)
	c.mu.Unlock()
	if want := []string{"delivered order-1", "took back order-1"}; !slices.Equal(ledger, want) || unmet > 0 {
		t.Fatalf("the warehouse has %q, want %q; %d faults were not met\n%v", ledger, want, unmet, c)
	}
}
