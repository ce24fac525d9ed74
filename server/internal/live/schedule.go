package live

// When stale queries run.

import (
	"cmp"
	"container/heap"
	"fmt"
	"math"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

const (
	second = int64(time.Second)

	stepTime = int64(500 * time.Microsecond) // of runs, after which the loop serves its clients again
	burst    = int64(5 * time.Millisecond)   // of runs that a quiet period saves up
	slowRun  = int64(time.Millisecond)
	maxDebt  = int64(500 * time.Millisecond) // from which fast queries wait too
	retry    = int64(20 * time.Millisecond)

	// restFactor times the duration of a run passes before the same query runs again, so that none takes the whole share.
	restFactor = 10
	// An error may have a cause that no write ends, such as FUNCTION KILL. So its query is repeated, ever less often.
	firstBackoff, maxBackoff = second, 64 * second
)

// scheduler runs the queries in the order in which they became due, within their share of the time.
//
// All runs draw on one budget. A slow run leaves it in debt, which must not delay the fast queries, so these have half of the
// share as a budget of their own. The debt is still repaid from the other half.
type scheduler struct {
	fast, slow   lane
	all, reserve budget
	reads        engine.Reads
}

// place is a query's part of the scheduler.
type place struct {
	lane      *lane // nil: not scheduled
	position  int
	due       int64
	notBefore int64
	last      int64 // ns of its last run
	slow      bool  // its last two runs were
}

// A budget is the time at which the runs so far are paid for.
type budget int64

func (b *budget) spend(began, nanos int64, percent float64) {
	stretch := func(n int64) int64 { return int64(float64(n) * 100 / percent) }
	*b = budget(max(int64(*b), began-stretch(burst)) + stretch(nanos))
}

// A lane is a heap of queries by their due time.
type lane []*Query

func (l lane) Len() int           { return len(l) }
func (l lane) Less(i, j int) bool { return l[i].due < l[j].due }
func (l lane) Swap(i, j int) {
	l[i], l[j] = l[j], l[i]
	l[i].position, l[j].position = i, j
}

func (l *lane) Push(q any) {
	q.(*Query).position = len(*l)
	*l = append(*l, q.(*Query))
}

func (l *lane) Pop() any {
	last := len(*l) - 1
	q := (*l)[last]
	(*l)[last], *l = nil, (*l)[:last]
	return q
}

// schedule lets q run at the given time, or earlier if it was to already.
func (s *scheduler) schedule(q *Query, due int64) {
	if q.lane != nil && q.due <= due {
		return
	}
	s.unschedule(q)
	if q.due, q.lane = due, &s.fast; q.slow {
		q.lane = &s.slow
	}
	heap.Push(q.lane, q)
}

func (s *scheduler) unschedule(q *Query) {
	if q.lane != nil {
		heap.Remove(q.lane, q.position)
		q.lane = nil
	}
}

// next returns the query that may run first, and when.
func (s *scheduler) next() (q *Query, at int64) {
	at = math.MaxInt64
	if len(s.fast) > 0 {
		q, at = s.fast[0], max(s.fast[0].due, int64(min(s.all, s.reserve)), int64(s.all)-maxDebt)
	}
	if len(s.slow) == 0 {
		return q, at
	}
	slow := s.slow[0]
	if slowAt := max(slow.due, int64(s.all)); slowAt < at || slowAt == at && slow.due < q.due {
		return slow, slowAt
	}
	return q, at
}

// Deadline returns the time of Host.Now at which Step has work, or math.MaxInt64. Step must also be called ten times a second.
func (t *Table) Deadline() int64 {
	if t.queries == nil || t.running != nil {
		return math.MaxInt64
	}
	_, at := t.next()
	return min(at, t.nextDelivery())
}

// Step runs some of the queries that are due, and delivers some results.
func (t *Table) Step() {
	if t.running != nil || t.queries == nil && len(t.ready)+len(t.full) == 0 { // a running query is preempted
		return
	}
	now := t.host.Now()
	t.tick(now)
	for end := now + stepTime; now < end; {
		q, at := t.next()
		if at > now {
			break
		}
		now = t.run(q, now)
	}
	t.deliver(now)
}

// run runs q, and returns the time afterwards.
func (t *Table) run(q *Query, began int64) int64 {
	t.unschedule(q)
	t.unlink(q)
	q.begun++
	t.reads = engine.Reads{MaxKeys: t.limits.Keys, List: t.reads.List[:0]}
	t.running, t.meanwhile = q, t.meanwhile[:0]
	r := t.host.Run(q, &t.reads)
	t.running = nil
	wanted := len(q.subscriptions) > 0
	if wanted && !r.Retry {
		t.accept(q, r)
	}

	now := t.host.Now()
	nanos, percent := max(0, now-began-r.Away), float64(t.limits.CPUPercent)
	// A pause of the process looks like a slow run, so one alone does not slow its query down, and counts only up to the limit.
	usual := min(nanos, q.last)
	q.last = min(nanos, 2*int64(t.limits.Runtime)*int64(time.Millisecond))
	if t.all.spend(began, q.last, percent); nanos < slowRun {
		t.reserve.spend(began, nanos, percent/2)
	}
	q.slow, q.notBefore = usual >= slowRun, began+max(int64(t.limits.Interval)*int64(time.Millisecond), restFactor*usual)
	q.nanos, t.Stats.Nanos = q.nanos+nanos, t.Stats.Nanos+nanos
	switch {
	case !wanted:
	case r.Retry:
		t.schedule(q, max(now+retry, q.notBefore))
	default:
		t.link(q, t.reads.List)
		t.recount(q)
		if q.failure != "" {
			t.schedule(q, max(now+q.backoff, q.notBefore))
		}
	}
	return now
}

const errAllKeys command.Error = "ERR a live query may not read all keys, as SCAN, KEYS, DBSIZE and RANDOMKEY do"

// ReplyTooLarge returns the error of a run whose reply exceeds the limit.
func (l *Limits) ReplyTooLarge() error {
	return command.Error(fmt.Sprintf("ERR the reply of a live query may have at most %d bytes (live-max-reply)", l.Reply))
}

// accept makes r the result of q.
func (t *Table) accept(q *Query, r Result) {
	reads := &t.reads
	switch {
	case r.Err != nil:
	case reads.AllKeys:
		r.Err = errAllKeys
	case reads.TooMany:
		r.Err = errKeys(t.limits.Keys)
	}
	if !t.fits(q, 0, len(reads.List)) {
		reads.List, r.Err = reads.List[:0], errMemory
	}
	if len(reads.List) == 0 { // the function has not run
		reads.List = append(reads.List, engine.OnEverything)
	}
	before := q.digest
	if r.Err == nil {
		q.setResult(r.Reply)
		if len(q.message) > t.limits.Reply {
			r.Err = t.limits.ReplyTooLarge()
		} else if !t.fits(q, cap(q.message), len(reads.List)) {
			r.Err = errMemory
		}
	}
	if r.Err != nil {
		q.setResult(errorReply(r.Err.Error()))
	}
	q.turn, q.reads = max(q.turn, reads.Turn, t.ks.SawNamed()), reads.Keys
	q.runs++
	t.Stats.Runs++
	if q.failure == "" {
		q.backoff = 0
	} else {
		q.backoff = min(max(firstBackoff, 2*q.backoff), maxBackoff)
		t.Stats.Errors++
	}
	if q.digest != before || q.joined {
		t.offer(q)
	}
}

func (q *Query) setResult(reply []byte) {
	d := digestOf(reply)
	if d == q.digest {
		return
	}
	q.message, q.digest, q.failure = message(reply, d), d, ""
	if reply[0] == '-' {
		const longest = 500
		q.failure = cmp.Or(string(reply[1:min(len(reply)-2, longest)]), "ERR")
	}
}
