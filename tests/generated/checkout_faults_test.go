package generated

// This file has the surroundings of the shops in checkout_test.go: a proxy in front of the server, and a warehouse with a ledger.

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A fault happens to the first request of a step.
type fault string

const (
	requestCut     fault = "the request is cut"
	replyCut       fault = "the reply is cut"
	delayed        fault = "the connection is cut, and the request arrives after all purchases"
	stalled        fault = "the request stalls for longer than the driver's timeout"
	duplicated     fault = "the request arrives twice"
	duplicatedLate fault = "the request arrives again after all purchases"
	cancelled      fault = "the caller cancels, and tries again"
)

var allFaults = []fault{requestCut, replyCut, delayed, stalled, duplicated, duplicatedLate, cancelled}

const stallTime = 750 * time.Millisecond

// A step is a call of a function for an id, or its delivery.
type step struct{ name, id string }

// faultyNetwork is safe for concurrent use.
type faultyNetwork struct {
	direct         *client.Client // bypasses the proxy
	port, sentinel int            // of the proxies
	warehouse      string         // its URL
	serial         atomic.Int64
	customers      sync.Map // by name
}

func portOf(addr string) int { return int(netip.MustParseAddrPort(addr).Port()) }

func startFaultyNetwork(t *testing.T, addr string) *faultyNetwork {
	rdb := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, ReadTimeout: testwait.Timeout})
	t.Cleanup(func() { rdb.Close() })
	n := &faultyNetwork{direct: client.New(rdb, client.Options{})}
	if err := n.direct.Ensure(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Cluster and Sentinel clients connect to the port that the server names, so the proxies name their own.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.port = portOf(listener.Addr().String())
	bulk := func(port int) string { return fmt.Sprintf("$%d\r\n%d\r\n", len(strconv.Itoa(port)), port) }
	ports := strings.NewReplacer(bulk(portOf(addr)), bulk(n.port), fmt.Sprintf("\n:%d\r", portOf(addr)), fmt.Sprintf("\n:%d\r", n.port))
	rename := func(reply []byte) []byte { return []byte(ports.Replace(string(reply))) }
	tcpproxy.Start(t, addr, tcpproxy.Options{Listener: listener, Exchange: func(words []string, send func() []byte) []byte {
		if strings.HasPrefix(strings.ToUpper(words[0]), "FCALL") {
			return n.exchange(words, send)
		}
		return rename(send())
	}})
	n.sentinel = portOf(tcpproxy.Start(t, fmt.Sprint("127.0.0.1:", portOf(addr)+20000), tcpproxy.Options{EditReply: rename}).Addr)

	routes := http.NewServeMux()
	routes.HandleFunc("/deliver/{user}/{order}/{item}", n.deliver)
	routes.HandleFunc("/back/{user}/{order}", func(_ http.ResponseWriter, r *http.Request) {
		n.customer(r.PathValue("user")).bookOnce("took back " + r.PathValue("order"))
	})
	warehouse := httptest.NewServer(routes)
	t.Cleanup(warehouse.Close)
	n.warehouse = warehouse.URL
	return n
}

func (n *faultyNetwork) connection(kind string) connection {
	return connection{Kind: kind, Ports: []int{n.port}, Sentinels: []int{n.sentinel}}
}

func (n *faultyNetwork) customer(name string) *customer {
	c, _ := n.customers.Load(name)
	return c.(*customer)
}

// exchange passes a call of a function on, with its fault.
func (n *faultyNetwork) exchange(words []string, send func() []byte) []byte {
	keys, _ := strconv.Atoi(words[2])
	if keys == 0 || len(words) == 3+keys {
		return send()
	}
	name, _, _ := strings.Cut(words[1], "@")
	c := n.customer(strings.TrimSuffix(strings.TrimPrefix(words[3], "prepaid:{"), "}"))
	sendCopy := func() { n.direct.Redis().Do(c.t.Context(), anys(words)...) }
	switch c.meet(step{name, words[3+keys]}) {
	case requestCut:
		return nil
	case replyCut:
		send()
		return nil
	case delayed:
		c.later(sendCopy)
		return nil
	case stalled:
		time.Sleep(testwait.Workload(stallTime))
	case duplicated:
		sendCopy()
	case duplicatedLate:
		c.later(sendCopy)
	case cancelled:
		defer c.holdBack()()
	}
	return send()
}

func receipt(user, order string) string { return "receipt for " + user + ", " + order }

// deliver books every delivery, so that the ledger shows a second one, and one without funds on hold. The faults of a delivery
// come after its effect.
func (n *faultyNetwork) deliver(w http.ResponseWriter, r *http.Request) {
	c, order, item := n.customer(r.PathValue("user")), r.PathValue("order"), r.PathValue("item")
	if state, err := client.NewBalance(n.direct, c.name, client.BalanceOptions{}).Get(c.t.Context()); state.Held != prices[item] {
		c.book(fmt.Sprintf("was asked for %s with %+v (%v)", order, state, err))
	}
	if item == "relic" {
		w.WriteHeader(http.StatusGone)
	} else {
		c.book("delivered " + order)
	}
	switch c.meet(step{"deliver", order}) {
	case stalled, delayed:
		time.Sleep(testwait.Workload(stallTime))
	case cancelled:
		c.holdBack()()
	}
	fmt.Fprint(w, receipt(c.name, order))
}

// A customer has the faults that await its steps, and the warehouse's ledger. It is safe for concurrent use.
type customer struct {
	t        *testing.T
	network  *faultyNetwork
	name     string
	heldBack chan func() // a step is waiting; the function lets it go on, and returns when it has

	mu     sync.Mutex
	faults map[step]fault
	late   []func()
	ledger []string
	trace  []string
}

func (n *faultyNetwork) newCustomer(t *testing.T) *customer {
	c := &customer{t: t, network: n, name: fmt.Sprint("user", n.serial.Add(1)), heldBack: make(chan func()), faults: map[step]fault{}}
	n.customers.Store(c.name, c)
	return c
}

func (c *customer) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *customer) String() (s string) {
	c.locked(func() {
		s = fmt.Sprintf("%s, with -seed %d:\n%s", c.name, testseed.FirstOr(1), strings.Join(c.trace[:min(len(c.trace), 60)], "\n"))
	})
	return s
}

func (c *customer) plan(s step, f fault) { c.locked(func() { c.faults[s] = f }) }

// meet returns the fault of a step, the first time.
func (c *customer) meet(s step) (f fault) {
	c.locked(func() {
		f = c.faults[s]
		delete(c.faults, s)
		c.trace = append(c.trace, fmt.Sprintf("%s %s %s: %s", time.Now().Format("05.000"), s.name, s.id, f))
	})
	return f
}

func (c *customer) book(entry string) { c.locked(func() { c.ledger = append(c.ledger, entry) }) }

func (c *customer) bookOnce(entry string) {
	c.locked(func() {
		if !slices.Contains(c.ledger, entry) {
			c.ledger = append(c.ledger, entry)
		}
	})
}

func (c *customer) later(send func()) { c.locked(func() { c.late = append(c.late, send) }) }

func (c *customer) sendLateCopies() {
	var late []func()
	c.locked(func() { late = c.late })
	for _, send := range late {
		send()
	}
}

// holdBack waits until the customer has cancelled and tried again. Call its result when the step has gone on.
func (c *customer) holdBack() (wentOn func()) {
	released, done := make(chan struct{}), make(chan struct{})
	select {
	case c.heldBack <- func() { close(released); <-done }:
		<-released
	case <-c.t.Context().Done():
	}
	return func() { close(done) }
}
