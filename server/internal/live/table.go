// Package live implements live queries: subscriptions to the reply of a read-only function. It decides when a query runs and
// who gets its result. The server runs the functions and owns the connections. Everything runs on the command loop.
//
// A query is in one of three states, and so cannot miss a change:
//
//	current  it is in the index under everything that its last run has read (index.go)
//	stale    something of that has changed, and it waits for its turn (schedule.go)
//	running  changes are collected, and compared with its reads afterwards
//
// A subscription has no queue of messages. It gets the query's newest result when its connection has room (deliver.go).
package live

import (
	"fmt"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/fair"
)

// Limits are the parameters live-*.
type Limits struct {
	Queries, Keys     int
	Reply, Memory     int // bytes
	Runtime, Interval int // ms
	CPUPercent        int
}

// A Host is the server.
type Host interface {
	// Run calls the query's function as one execution unit, and records its reads. Other clients may be served meanwhile.
	Run(q *Query, reads *engine.Reads) Result
	// Now returns a monotonic time in ns, which continues when a test stops the server's clock.
	Now() int64
}

// A Result is the outcome of a run.
type Result struct {
	Reply []byte // RESP2, valid until Step returns or the next run begins
	Err   error  // in place of Reply
	Retry bool   // the function cannot run at the moment
	Away  int64  // ns for which it was preempted
}

// A Query is a call that subscribers of one user and database share.
type Query struct {
	Call
	Scope

	id            string
	subscriptions map[*Subscription]struct{}
	joined        bool // a subscription has had no result yet
	begun         uint64

	message []byte // the newest result
	digest  digest
	turn    uint64 // that must be durable before message is sent
	failure string // the result, if it is an error
	backoff int64  // ns until an error is tried again

	edges []edge
	place
	seat, memory fair.Claim[*Query]

	runs, nanos int64
	reads       int
}

// Scope is who runs a query, and where.
type Scope struct {
	User string
	DB   int
}

// A Subscription is one channel of one connection.
type Subscription struct {
	Channel
	query      *Query // nil once it has ended
	subscriber *Subscriber
	after      uint64 // runs of the query that began before it, and may be out of date
	sent       digest
	pending    bool // it is in its subscriber's queue
}

// A Channel is the name of a subscription.
type Channel struct {
	Name    string
	Sharded bool // of SSUBSCRIBE
}

// Query returns what the subscription listens to.
func (s *Subscription) Query() *Query { return s.query }

// Stats are counters for INFO.
type Stats struct{ Runs, Nanos, Errors, Messages, Displaced int64 }

// Table has all live queries of a server.
type Table struct {
	Stats Stats

	ks     *engine.Keyspace
	host   Host
	limits *Limits

	queries       map[string]*Query
	subscriptions int
	seats, memory fair.Pool[*Query] // a query takes one seat, and its bytes with those of its subscriptions
	index
	scheduler
	outbox
}

// Init prepares an empty table. The limits may change between calls.
func (t *Table) Init(ks *engine.Keyspace, host Host, limits *Limits) {
	t.ks, t.host, t.limits = ks, host, limits
}

// Len returns the number of queries.
func (t *Table) Len() int { return len(t.queries) }

// Memory returns the approximate bytes of all queries and subscriptions.
func (t *Table) Memory() int64 { return t.memory.Total() }

// Approximate bytes, with the entries of maps.
const (
	queryBytes        = 600
	argumentBytes     = 40
	subscriptionBytes = 200
	edgeBytes         = 64
)

const errMemory command.Error = "OOM live queries have reached live-max-memory"

func errKeys(limit int) error {
	return command.Error(fmt.Sprintf("ERR a live query may use at most %d keys (live-max-keys)", limit))
}

func (s Scope) id(c Call) string {
	return fmt.Sprint(s.DB, " ", len(s.User), " ", s.User, c.identity())
}

func (c Call) size() int {
	n := queryBytes
	for _, a := range c.Args {
		n += 2*len(a) + argumentBytes // its id has it too
	}
	return n
}

// Admit returns an error if subscriptions to these calls would exceed a limit. It first ends the queries that must give way.
func (t *Table) Admit(s Scope, calls []Call) error {
	added, memory := map[string]bool{}, 0
	for _, c := range calls {
		if len(c.Keys) > t.limits.Keys {
			return errKeys(t.limits.Keys)
		}
		if id := s.id(c); t.queries[id] == nil && !added[id] {
			added[id] = true
			memory += c.size()
		}
		memory += subscriptionBytes
	}
	switch {
	case !t.seats.MakeRoom(s.User, int64(len(added)), int64(t.limits.Queries), t.giveWay):
		return command.Error(fmt.Sprintf("ERR too many live queries: the limit is %d (live-max-queries)", t.limits.Queries))
	case !t.memory.MakeRoom(s.User, int64(memory), int64(t.limits.Memory), t.giveWay):
		return errMemory
	}
	return nil
}

// Subscribe adds a subscription, or starts it again. Its first message comes from a run that begins after this call.
func (t *Table) Subscribe(to *Subscriber, ch Channel, s Scope, c Call) {
	id := s.id(c)
	if t.queries == nil {
		t.queries, t.heads = map[string]*Query{}, map[engine.Dependency]*edge{}
		t.filter, t.filtered = new([filterBits / 64]uint64), 0
		t.ks.OnChange = t.Changed
	}
	q := t.queries[id]
	if q == nil {
		q = &Query{Call: c, Scope: s, id: id, subscriptions: map[*Subscription]struct{}{}}
		t.queries[id], q.seat.Item, q.memory.Item = q, q, q
		t.seats.Set(&q.seat, q.User, 1)
	}
	sub := &Subscription{Channel: ch, query: q, subscriber: to, after: q.begun}
	q.subscriptions[sub], q.joined = struct{}{}, true
	t.Unsubscribe(to, ch) // only now, so that a repeat keeps the query and its interval
	if to.Subscriptions == nil {
		to.Subscriptions = map[Channel]*Subscription{}
	}
	to.Subscriptions[ch] = sub
	t.subscriptions++
	t.recount(q)
	t.markStale(q)
}

// Unsubscribe ends a subscription if it exists.
func (t *Table) Unsubscribe(from *Subscriber, ch Channel) {
	sub := from.Subscriptions[ch]
	if sub == nil {
		return
	}
	q := sub.query
	delete(from.Subscriptions, ch)
	delete(q.subscriptions, sub)
	from.forget(sub)
	t.subscriptions--
	if len(q.subscriptions) > 0 {
		t.recount(q)
		return
	}
	t.unlink(q)
	t.unschedule(q)
	t.seats.Release(&q.seat)
	t.memory.Release(&q.memory)
	if delete(t.queries, q.id); len(t.queries) == 0 {
		t.queries, t.heads, t.filter, t.ks.OnChange = nil, nil, nil, nil
	}
}

func (q *Query) bytes(message, edges int) int64 {
	return int64(q.size() + message + edges*edgeBytes + len(q.subscriptions)*subscriptionBytes)
}

func (t *Table) recount(q *Query) {
	t.memory.Set(&q.memory, q.User, q.bytes(cap(q.message), cap(q.edges)))
}

// fits reports whether q can have a message of that size, and that many edges. Other users' queries may give way.
func (t *Table) fits(q *Query, message, edges int) bool {
	return t.memory.MakeRoom(q.User, q.bytes(message, edges)-q.memory.Size(), int64(t.limits.Memory), t.giveWay)
}

// Shed ends the oldest query of the user whose queries take the most memory. There must be one.
func (t *Table) Shed() { t.giveWay(t.memory.Oldest(t.memory.Largest().User).Item) }

func (t *Table) giveWay(q *Query) {
	t.Stats.Displaced++
	for sub := range q.subscriptions {
		sub.subscriber.Conn.End(sub.Channel, "TRYAGAIN live queries have reached a limit, and this user holds the most of it")
	}
}
