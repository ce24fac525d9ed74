package patterns

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
)

type jobState int

const (
	jobWaiting jobState = iota
	jobLeased
	jobDead
)

// A modelJob has been in its state since the order-th change of the queue. at is when it is due, its lease ends, or it has died.
type modelJob struct {
	id                string
	prio, tries, most int64
	state             jobState
	at, order         int64
}

type queueModel struct {
	*modeler
	jobs    []*modelJob
	changes int64
}

func (q *queueModel) move(j *modelJob, state jobState, at int64) {
	q.changes++
	j.state, j.at, j.order = state, at, q.changes
}

// first returns up to n jobs of a state whose moment has come, in the order in which they must leave it.
func (q *queueModel) first(state jobState, ms int64, n int) []*modelJob {
	jobs := slices.DeleteFunc(slices.Clone(q.jobs), func(j *modelJob) bool { return j.state != state || j.at > ms })
	slices.SortFunc(jobs, func(a, b *modelJob) int {
		if state == jobWaiting && a.prio != b.prio {
			return cmp.Compare(a.prio, b.prio)
		}
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.order, b.order))
	})
	return jobs[:min(n, len(jobs))]
}

// fail ends a try, and returns 1 if it was the last.
func (q *queueModel) fail(j *modelJob, delay, ms int64) int {
	if j.tries >= j.most {
		q.move(j, jobDead, ms)
		return 1
	}
	q.move(j, jobWaiting, ms+delay)
	return 0
}

func (q *queueModel) reap(ms int64, n int) (requeued, dead int) {
	lost := q.first(jobLeased, ms, n)
	for _, j := range lost {
		dead += q.fail(j, 0, ms)
	}
	return len(lost) - dead, dead
}

// add adds a job whose id says nothing about its order.
func (q *queueModel) add(delay, prio int64) {
	j := &modelJob{id: fmt.Sprintf("%x-%d", q.rng.IntN(256), q.changes), prio: prio, most: q.rng.Int64N(3) + 1}
	got, now := q.timed(pick(q.modeler, "queue_add", "queue_push"), queueKeys, j.id, delay, prio, j.most, "payload of "+j.id)
	q.check(got, "1", "add")
	q.move(j, jobWaiting, now/1000+delay)
	q.jobs = append(q.jobs, j)
}

func (q *queueModel) lease(n int) {
	name, lease := pick(q.modeler, "queue_lease", "queue_claim"), q.rng.Int64N(12)+1
	got, now := q.timed(name, queueKeys, n, lease)
	number := ""
	if name == "queue_lease" {
		q.reap(now/1000, 1000)
		number = " *"
	}
	var want []string
	for _, j := range q.first(jobWaiting, now/1000, n) {
		j.tries++
		q.move(j, jobLeased, now/1000+lease)
		want = append(want, fmt.Sprintf("%s payload of %[1]s %d%s", j.id, j.tries, number))
	}
	if !matches("["+strings.Join(want, " ")+"]", text(got)) {
		q.t.Fatalf("%s %d: %s, the model says %v", name, n, text(got), want)
	}
}

// finish makes a call of a job's worker, which may be that of an earlier try.
func (q *queueModel) finish(j *modelJob) {
	try := max(1, j.tries-pick[int64](q.modeler, 0, 0, 0, 1))
	holding := j.state == jobLeased && j.tries == try
	switch delay := q.delay(); q.rng.IntN(4) {
	case 0:
		got, now := q.timed("queue_nack", queueKeys, j.id, try, delay)
		want := "[0 0]"
		if holding {
			want = fmt.Sprintf("[1 %d]", q.fail(j, delay, now/1000))
		}
		q.check(got, want, "nack", *j)
	case 1:
		got, now := q.timed("queue_extend", queueKeys, j.id, try, delay+1)
		want := "[0 0]"
		if holding {
			j.at = max(j.at, now/1000+delay+1)
			want = fmt.Sprintf("[1 %d]", j.at-now/1000)
		}
		q.check(got, want, "extend", *j)
	default:
		q.check(q.call("queue_ack", queueKeys, j.id, try), map[bool]string{true: "1", false: "0"}[holding], "ack", *j)
		if holding {
			q.jobs = slices.DeleteFunc(q.jobs, func(other *modelJob) bool { return other == j })
		}
	}
}

func (q *queueModel) redrive() {
	n, more := pick(q.modeler, 1, 3, 100), q.rng.Int64N(3)+1
	got, now := q.timed("queue_redrive", queueKeys, n, more)
	dead := q.first(jobDead, now/1000, n)
	q.check(got, fmt.Sprint(len(dead)), "redrive", n)
	for _, j := range dead {
		j.most = j.tries + more
		q.move(j, jobWaiting, now/1000)
	}
}

func (q *queueModel) delay() int64 { return max(0, q.rng.Int64N(16)-6) }

func (q *queueModel) inspect() {
	got, now := q.timed("queue_inspect", queueKeys)
	count := func(state jobState, ms int64) int { return len(q.first(state, ms, len(q.jobs))) }
	due, ever := count(jobWaiting, now/1000), now/1000+day
	want := fmt.Sprintf("[%d %d %d %d *]", due, count(jobWaiting, ever)-due, count(jobLeased, ever), count(jobDead, ever))
	if !matches(want, text(got)) {
		q.t.Fatalf("inspect: %s, the model says %s", text(got), want)
	}
}

// A queue: every job is leased by one worker at a time, and none is lost. Jobs run by priority, then by the millisecond in which they
// fell due, then in the order in which they were added or requeued. Bursts leave more jobs due than one call moves.
func TestModelQueue(t *testing.T) {
	models(t, func(m *modeler) func() {
		q := &queueModel{modeler: m}
		return func() {
			m.sometimes(4, 8)
			switch op := m.rng.IntN(100); {
			case op < 1 && len(q.jobs) < 400:
				for range 350 {
					q.add(pick[int64](m, 60, 61, 70), pick[int64](m, 0, 1, 2, 200, 200, 200, 255))
				}
				m.pass(70)
			case op < 25:
				q.add(q.delay(), m.rng.Int64N(3))
			case op < 50:
				q.lease(pick(m, 1, 1, 2, 4, 12, 100))
			case op < 80:
				leased := q.first(jobLeased, m.now()/1000+day, 40)
				m.rng.Shuffle(len(leased), func(a, b int) { leased[a], leased[b] = leased[b], leased[a] })
				for _, j := range leased[:min(len(leased), m.rng.IntN(12))] {
					q.finish(j)
				}
			case op < 84 && len(q.jobs) > 0:
				j := pick(m, q.jobs...)
				m.check(m.call("queue_push", queueKeys, j.id, 0, 0, 1, "again"), "0", "push again", *j)
				q.finish(j)
			case op < 90:
				n := pick(m, 1, 5, 100)
				got, now := m.timed("queue_reap", queueKeys, n)
				requeued, dead := q.reap(now/1000, n)
				m.check(got, fmt.Sprintf("[%d %d]", requeued, dead), "reap", n)
			case op < 96:
				q.redrive()
			default:
				q.inspect()
			}
		}
	})
}

// The scripts of 0.7.0 work on the same keys, and know no timers. No job runs early, twice or never, and a lease takes all that it can.
func TestModelQueueBesideRelease(t *testing.T) {
	models(t, func(m *modeler) func() {
		if m.server.clock == 0 {
			m.t.(*testing.T).Skip("not applicable: the functions of 0.7.0 do not tell their time")
		}
		old, due, added := m.releaseOf("0.7.0", "util"), map[string]int64{}, 0
		producer, worker := old, old
		return func() {
			m.sometimes(3, 8)
			if m.rng.IntN(40) == 0 {
				producer, worker = pick(m, old, m.call), pick(m, old, m.call)
			}
			ms := m.now() / 1000
			if m.rng.IntN(2) == 0 {
				for range pick(m, 1, 1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 110) {
					added++
					id, delay := fmt.Sprint("j", added), max(0, m.rng.Int64N(40)-8)
					m.check(producer("queue_add", queueKeys, id, delay, m.rng.IntN(2), 1000, "p"), "1", "add")
					due[id] = ms + delay
				}
				return
			}
			n, waiting := pick(m, 1, 2, 5, 100), 0
			for _, at := range due {
				if at <= ms {
					waiting++
				}
			}
			m.check(pick(m, old, m.call)("queue_inspect", queueKeys).([]any)[:2], fmt.Sprint([]int{waiting, len(due) - waiting}), "inspect")
			jobs := worker("queue_lease", queueKeys, n, day).([]any)
			if len(jobs)/4 != min(n, waiting) {
				m.t.Fatalf("a lease of %d took %d of %d due jobs", n, len(jobs)/4, waiting)
			}
			for job := range slices.Chunk(jobs, 4) {
				id, delay := job[0].(string), m.rng.Int64N(10)
				if at, ok := due[id]; !ok || at > ms {
					m.t.Fatalf("%s, due at %d, runs at %d", id, at, ms)
				}
				if delete(due, id); m.rng.IntN(5) > 0 {
					m.check(pick(m, old, m.call)("queue_ack", queueKeys, id, job[3]), "1", "ack", id)
				} else {
					m.check(pick(m, old, m.call)("queue_nack", queueKeys, id, job[3], delay), "[1 0]", "nack", id)
					due[id] = ms + delay
				}
			}
		}
	})
}
