package live

// The index from what has changed to the queries that have read it.

import "github.com/evald/evald/engine"

// index has a list of the current queries for each dependency. A query leaves all lists when it becomes stale, so further
// writes to a hot key cost nothing until its queries have run again.
type index struct {
	heads map[engine.Dependency]*edge
	// filter is a Bloom filter of the keys of heads, and of some former ones. It fits the CPU's cache, so most writes skip the map
	// (make bench-live).
	filter   *[filterBits / 64]uint64
	filtered int // keys added since the filter was rebuilt

	running   *Query
	meanwhile []engine.Dependency // what has changed during its run

	ticked, tickedTime int64 // of the last tick: ns, and ms of server time
}

// An edge is a query's place in one list.
type edge struct {
	on         engine.Dependency
	query      *Query
	prev, next *edge
}

const filterBits = 1 << 19

func (x *index) bit(d engine.Dependency) (word *uint64, mask uint64) {
	return &x.filter[d%filterBits/64], 1<<(d%64) | 1<<(d>>58)
}

func (x *index) addToFilter(d engine.Dependency) {
	if word, mask := x.bit(d); *word&mask != mask {
		*word |= mask
		x.filtered++
	}
}

// pruneFilter drops the bits of former keys once these outnumber the others.
func (x *index) pruneFilter() {
	if x.filtered < 2*len(x.heads)+filterBits/64 {
		return
	}
	clear(x.filter[:])
	x.filtered = 0
	for d := range x.heads {
		x.addToFilter(d)
	}
}

// maxMeanwhile is how many changes are collected during a run. After more, the query runs again.
const maxMeanwhile = 1 << 16

// Changed makes the queries stale that have read d.
func (t *Table) Changed(d engine.Dependency) {
	if t.running != nil && len(t.meanwhile) < maxMeanwhile {
		t.meanwhile = append(t.meanwhile, d)
	}
	if t.filter == nil {
		return
	}
	if word, mask := t.bit(d); *word&mask != mask {
		return
	}
	for e := t.heads[d]; e != nil; e = t.heads[d] {
		t.markStale(e.query)
	}
}

func (t *Table) markStale(q *Query) {
	if q == t.running {
		t.meanwhile = append(t.meanwhile, engine.OnEverything)
		return
	}
	t.unlink(q)
	t.schedule(q, max(t.host.Now(), q.notBefore))
}

// link makes q current, unless something that it has read has changed during its run.
func (t *Table) link(q *Query, reads []engine.Dependency) {
	if n := len(reads); cap(q.edges) < n || cap(q.edges) > 2*n {
		q.edges = make([]edge, n)
	}
	q.edges = q.edges[:len(reads)]
	for i, d := range reads {
		e := &q.edges[i]
		if *e = (edge{on: d, query: q, next: t.heads[d]}); e.next != nil {
			e.next.prev = e
		}
		t.heads[d] = e
		t.addToFilter(d)
	}
	t.pruneFilter()
	stale := len(t.meanwhile) >= maxMeanwhile
	for _, d := range t.meanwhile {
		e := t.heads[d]
		stale = stale || e != nil && e.query == q // its edges are the heads
	}
	if stale {
		t.markStale(q)
	}
}

func (t *Table) unlink(q *Query) {
	for i := range q.edges {
		e := &q.edges[i]
		switch {
		case e.prev != nil:
			e.prev.next = e.next
		case e.next != nil:
			t.heads[e.on] = e.next
		default:
			delete(t.heads, e.on)
		}
		if e.next != nil {
			e.next.prev = e.prev
		}
	}
	clear(q.edges)
	q.edges = q.edges[:0]
}

// tick announces once a second what the time alone changes. Either clock counts, because tests stop and move the server's.
func (t *Table) tick(nanos int64) {
	now := t.ks.Now()
	if now == t.tickedTime || nanos-t.ticked < second && now-t.tickedTime < 1000 {
		return
	}
	t.ticked, t.tickedTime = nanos, now
	t.Changed(engine.OnClock)
	if at := t.ks.NextExpire(); at != 0 && at < now { // something is hidden, and not removed yet
		t.Changed(engine.OnExpiry)
	}
}
