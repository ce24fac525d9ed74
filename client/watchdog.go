package client

// This file tells an outage from a backlog, for all guarded requests of a Client. The TypeScript and Python clients follow the
// same rules.
//
// A rate limit check is in an outage after its timeout has passed without a sign of life. That is a reply to an earlier request,
// which shows that the queue ahead of it moves, or a reply for the same id. Other replies do not count: they may come from
// another shard. Time in which this process was stalled does not count either.

import (
	"container/list"
	"math"
	"sync"
	"time"
)

const (
	tickInterval = 10 * time.Millisecond
	maxTick      = 25 * time.Millisecond // a longer gap between two ticks is a stall of this process
	maxBacklog   = 10                    // timeouts that a check waits for a server that answers others
	// outageMemory is how long a full pool is blamed on an unanswered request, which may still hold its connection.
	outageMemory = 10 * time.Second
	// fullMemory is how long silence is blamed on maxclients. Drivers wait for seconds before they connect again.
	fullMemory = 10 * time.Second
)

// A waiter is one guarded request. Its times are those of watchdog.now.
type waiter struct {
	timeout time.Duration
	// These three are set only for rate limit checks. Other requests have a fixed deadline.
	id     string
	probe  func()            // starts a request for id that changes nothing
	expire func(cause error) // is called with errNoReply or errOverloaded

	element                           *list.Element
	serial                            uint64
	started, heard, sendsFrom, probed time.Duration
	retry                             chan struct{} // not nil while it waits for room in the pool
	lost                              bool          // it failed in a way that a backlog can cause too
	lostAt                            time.Duration
}

// watchdog is safe for concurrent use. Its timer runs only while requests wait.
type watchdog struct {
	mu      sync.Mutex
	waiters list.List // oldest first
	parked  []*waiter // waiting for room in the pool
	serial  uint64
	timer   *time.Timer
	ticked  time.Time
	elapsed time.Duration // until ticked, without stalls

	// The replies since the last tick.
	answeredIDs    map[string]bool
	oldestAnswered uint64

	replied, unanswered time.Time // the last reply, and the last outage that a request with a connection met
	backlogUntil        time.Time // see shed and serverFull
}

func (d *watchdog) now() time.Duration { return d.elapsed + min(time.Since(d.ticked), maxTick) }

func (d *watchdog) add(w *waiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.timer == nil {
		d.ticked, d.oldestAnswered, d.answeredIDs = time.Now(), math.MaxUint64, map[string]bool{}
		d.timer = time.AfterFunc(tickInterval, d.tick)
	}
	d.serial++
	now := d.now()
	w.serial, w.started, w.heard, w.sendsFrom, w.probed = d.serial, now, now, now, now-w.timeout
	w.element = d.waiters.PushBack(w)
}

func (d *watchdog) remove(w *waiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiters.Remove(w.element)
	w.retry = nil
}

// answered records a reply to w or its probe. A connection is then free.
func (d *watchdog) answered(w *waiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.replied, d.oldestAnswered = time.Now(), min(d.oldestAnswered, w.serial)
	if w.probe != nil && d.timer != nil {
		d.answeredIDs[w.id] = true
	}
	d.unpark()
}

// refused records that a request met an outage at once. Its connection is then free.
func (d *watchdog) refused() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unanswered = time.Now()
	d.unpark()
}

// Progress records a reply after which a call starts again, such as "Function not found". It counts for all requests.
func (d *watchdog) Progress() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.oldestAnswered = 0
}

// park returns a channel that is closed when w should try the pool again.
func (d *watchdog) park(w *waiter) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	w.retry = make(chan struct{})
	d.parked = append(d.parked, w)
	return w.retry
}

func (d *watchdog) unpark() {
	for len(d.parked) > 0 {
		w := d.parked[0]
		d.parked[0], d.parked = nil, d.parked[1:]
		if w.retry != nil {
			close(w.retry)
			w.retry, w.sendsFrom = nil, d.now()
			return
		}
	}
}

// lose records that w will get no reply. The next reply for its id shows that there is no outage. So does a timeout of go-redis
// if replies were arriving for most of that time. The server may stall briefly just as it expires.
func (d *watchdog) lose(w *waiter, timedOut bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	w.lost, w.lostAt = true, d.now()
	if timedOut && w.heard > w.started && w.lostAt-w.heard <= max(2*maxTick, w.heard-w.started) {
		w.expire(d.shed(w))
	}
}

// shed gives up on w although the server answers. The server still works through such requests, and their replies go unseen,
// so for a while its silence shows no outage.
func (d *watchdog) shed(w *waiter) error {
	d.extendBacklog(maxBacklog * w.timeout)
	return errOverloaded
}

// serverFull records that the server is at maxclients. It is alive, so for a while its silence shows no outage.
func (d *watchdog) serverFull() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.extendBacklog(fullMemory)
}

func (d *watchdog) extendBacklog(span time.Duration) {
	if until := time.Now().Add(span); until.After(d.backlogUntil) {
		d.backlogUntil = until
	}
}

func (d *watchdog) isBacklogged() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Now().Before(d.backlogUntil)
}

func (d *watchdog) tick() {
	d.mu.Lock()
	defer d.mu.Unlock()
	previous := d.elapsed
	d.elapsed, d.ticked = d.now(), time.Now()
	var suspect *waiter // at most one probe starts per tick
	seen := map[string]bool{}
	for e := d.waiters.Front(); e != nil; e = e.Next() {
		w := e.Value.(*waiter)
		if w.probe == nil {
			continue
		}
		if d.answeredIDs[w.id] || d.oldestAnswered < w.serial {
			w.heard = d.elapsed
		}
		if cause := d.verdict(w, previous); cause != nil {
			w.expire(cause)
		} else if suspect == nil && w.retry == nil && (w.lost || d.elapsed-w.heard >= w.timeout/2) && !seen[w.id] {
			seen[w.id] = true
			if d.elapsed-w.probed >= w.timeout/4 {
				suspect = w
			}
		}
	}
	if suspect != nil {
		suspect.probed = d.elapsed
		suspect.probe()
	}
	clear(d.answeredIDs)
	d.oldestAnswered = math.MaxUint64
	d.unpark() // other users of the pool free connections too
	if d.waiters.Len() == 0 {
		d.timer = nil
		return
	}
	d.timer.Reset(tickInterval)
}

// verdict returns why w must stop waiting, or nil. previous is the time of the tick before this one.
func (d *watchdog) verdict(w *waiter, previous time.Duration) error {
	silence := d.elapsed - w.heard
	switch {
	case w.lost && w.lostAt < previous && d.answeredIDs[w.id]:
		return errOverloaded
	case silence < w.timeout:
		if (d.elapsed-w.started)/maxBacklog >= w.timeout {
			return d.shed(w)
		}
	case d.ticked.Before(d.backlogUntil):
		return errOverloaded
	case w.retry == nil && d.elapsed-w.sendsFrom >= w.timeout/2:
		d.unanswered = d.ticked
		return errNoReply
	// It has no connection, so only other requests can show an outage.
	case d.unanswered.After(d.replied) || d.ticked.Sub(d.unanswered) < outageMemory:
		return errNoReply
	case silence/2 >= w.timeout:
		return errOverloaded
	}
	return nil
}

// timedOut records that a request with a fixed deadline got no reply.
func (d *watchdog) timedOut(w *waiter) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if w.retry == nil && d.now()-w.sendsFrom >= w.timeout/2 {
		d.unanswered = time.Now()
	}
}
