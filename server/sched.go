package server

import (
	"slices"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/internal/stats"
	"github.com/evald/evald/server/poll"
)

// The scheduler decides which client the loop serves next. Its policy is: short work first, and no client starves.
//
// A client is slow if its last command took longCommand, arrived in many parts, or if it used up its quantum. If fast and
// slow clients are both ready, turns alternate between them with equal time, so a short command waits for at most one long
// one. A pipeline runs for one quantum and then joins a queue, which gets as much time as the rest of the turn had. Large
// commands get a fixed share of the time (sched_throttle.go). A script or command that runs for long is preempted, and the
// same rules apply in the nested turn (sched_preempt.go).
//
// make bench-scheduler has a load for each rule, and docs/internals/bench-method.md the result without it.

const (
	longCommand = int64(250 * time.Microsecond)
	quantumTime = int64(500 * time.Microsecond)
	clockEvery  = 8 // commands between two readings of the clock, which costs as much as a short command
)

// scheduler belongs to the loop. Its methods are reentrant: any call of work may run a nested turn.
type scheduler struct {
	work    worker
	clock   *clock.Clock
	env     *command.Env
	stats   *stats.Counters
	clients *clients
	busy    *busy

	owed     int64 // ns that the next turn gives to slow clients
	lastLong int   // descriptor of the slow client that was served last
	bulk     bulk
	shares   scriptShares
}

// worker is what the scheduler can have the loop do.
type worker interface {
	handle(poll.Event)
	handleShort([]poll.Event)
	continueClient(*conn)
	receiveLarge(*conn)
	storeBacklog() int
}

// classify marks c as slow or fast by the duration of its last command.
func (sc *scheduler) classify(c *conn, nanos int64) {
	if nanos >= longCommand {
		c.flags |= isSlow
		return
	}
	c.flags &^= isSlow
	if c.flags&isBulk == 0 {
		sc.bulk.others = max(sc.bulk.others, sc.clock.UptimeNanos)
	}
}

// serve handles the events of short commands, or those of long ones. The poller reports the others again, as they are
// then.
func (sc *scheduler) serve(events []poll.Event) {
	short := sc.shortFirst(events)
	began, owed := sc.env.Nanotime(), sc.owed
	sc.owed = 0
	if short < len(events) && (short == 0 || owed > 0) {
		sc.serveLong(events[short:], began+max(owed, longCommand))
		return
	}
	sc.work.handleShort(events[:short])
	if short < len(events) {
		sc.owed = sc.env.Nanotime() - began + 1
	}
}

// serveLong handles one event, and more until the given time. The poller reports clients in the same order as long as they are
// ready, and some always are. So serveLong begins behind the one that was last.
func (sc *scheduler) serveLong(events []poll.Event, until int64) {
	before := sc.stats.Preemptions
	next := 1 + slices.IndexFunc(events, func(ev poll.Event) bool { return ev.FD == sc.lastLong })
	for i := range events {
		ev := events[(next+i)%len(events)]
		if c := sc.clients.at(ev.FD); c != nil && c.flags&isResumed != 0 && !ev.Writable {
			continue // resume continues with it
		}
		sc.lastLong = ev.FD
		sc.work.handle(ev)
		if sc.stats.Preemptions != before || sc.env.Nanotime() >= until {
			return
		}
	}
}

// shortFirst puts the events of clients whose last command was long behind the others, and returns how many others there are.
// Otherwise the order stays.
func (sc *scheduler) shortFirst(events []poll.Event) (short int) {
	for i, ev := range events {
		if c := sc.clients.at(ev.FD); c != nil && c.flags&isSlow != 0 {
			continue
		}
		if short < i {
			copy(events[short+1:], events[short:i])
			events[short] = ev
		}
		short++
	}
	return short
}

// quantum is what a client has had of the turn.
type quantum struct {
	commands int
	began    int64 // when it had run clockEvery commands
	uptime   int64 // of the server when it began. It changes after a command that takes clockGrain
}

// up counts a command, and reports whether the quantum is used up.
func (u *quantum) up(sc *scheduler) bool {
	switch u.commands++; {
	case u.uptime != sc.clock.UptimeNanos:
		return true
	case u.commands%clockEvery != 0:
		return false
	case u.commands == clockEvery:
		u.began = sc.env.Nanotime()
		return false
	}
	return sc.env.Nanotime()-u.began > quantumTime
}

// mustYield reports whether c's next command must wait: for other clients, or until c has taken replies.
func (sc *scheduler) mustYield(c *conn) bool {
	if c.flags&isResumed != 0 && sc.busy.depth == 0 {
		return true
	}
	if !c.lags() {
		return false
	}
	c.flags |= isLagging
	if c.in.Pending() > 0 {
		c.socket.LimitUnsent() // or the loop would make megabytes of replies that the client may never read
	}
	c.awaitThread()
	return true
}

// resumeLater puts c on the list of connections whose buffered commands may run again.
func (l *clients) resumeLater(c *conn) {
	if c.flags&(isResumed|closed) == 0 {
		c.flags |= isResumed
		l.resumed = append(l.resumed, c)
	}
}

// resume runs the buffered commands of the connections on that list, until their time is over. A connection that is put on
// the list meanwhile waits for the next turn. A long script may call resume in a nested turn, which then continues with
// the list.
func (sc *scheduler) resume() {
	l := sc.clients
	if len(l.resumed) == 0 {
		return
	}
	others, began := sc.clock.Since(), sc.env.Nanotime()
	for n := len(l.resumed) - l.next; n > 0 && l.next < len(l.resumed); n-- {
		c := l.resumed[l.next]
		l.next++
		c.flags &^= isResumed
		if c.flags&closed == 0 {
			sc.work.continueClient(c)
		}
		if sc.env.Nanotime()-began > max(others, quantumTime) {
			break
		}
	}
	l.resumed, l.next = slices.Delete(l.resumed, 0, l.next), 0
}
