package server

// Script time by ACL user. Slow scripts run one at a time, and users share that time by start-time fair queuing: each user has a virtual
// clock that its slow scripts advance, and the waiting script of the user whose clock is earliest runs next.

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/delay"
	"github.com/evald/evald/server/internal/info"
)

// userTime is what the scripts and functions of one user have taken. Times are in ns.
type userTime struct {
	name         string
	calls, nanos int64
	clock        int64 // virtual: when its last slow script has ended
}

// scriptShares belongs to the loop.
type scriptShares struct {
	users map[string]*userTime
	clock int64 // virtual: when the last slow script began. A user who was idle continues from here
}

// maxShownUsers bounds the lines of INFO, and so the labels of metrics.
const maxShownUsers = 100

// of returns the record of a client's user.
func (sh *scriptShares) of(c *conn) *userTime {
	if c.userTime == nil {
		if sh.users[c.User.Name] == nil {
			if sh.users == nil {
				sh.users = map[string]*userTime{}
			}
			sh.users[c.User.Name] = &userTime{name: c.User.Name}
		}
		c.userTime = sh.users[c.User.Name]
	}
	return c.userTime
}

func (sh *scriptShares) charge(c *conn, nanos int64) {
	u := sh.of(c)
	u.calls, u.nanos = u.calls+1, u.nanos+nanos
	if nanos >= scripting.DefaultPreemptAfter {
		sh.clock = max(sh.clock, u.clock)
		u.clock = sh.clock + nanos
	}
}

// start returns the virtual time at which a slow script of c would begin.
func (sh *scriptShares) start(c *conn) int64 { return max(sh.clock, sh.of(c).clock) }

// order sorts waiting commands by their users' clocks. Among equals, those that only waited for a key come before slow scripts.
func (sh *scriptShares) order(waiting []yielded) {
	slices.SortStableFunc(waiting, func(a, b yielded) int {
		if order := cmp.Compare(sh.start(a.c), sh.start(b.c)); order != 0 || a.c.wait.slow == b.c.wait.slow {
			return order
		}
		if a.c.wait.slow {
			return 1
		}
		return -1
	})
}

// outranked implements scripting.Options.Outranked. Without it, a user whose scripts are all new would never have to queue.
func (s *Server) outranked() bool {
	sh, running := &s.sched.shares, s.running.client
	earlier := func(c *conn) bool { return c != nil && c.User != nil && sh.start(c) < sh.start(running) }
	return running != nil && running.User != nil &&
		(slices.ContainsFunc(s.preempt.levels[:s.preempt.depth], func(l *level) bool { return earlier(l.client) }) ||
			slices.ContainsFunc(s.preempt.waits, func(y yielded) bool { return y.c.wait.slow && earlier(y.c) }))
}

// forget drops the records of deleted users.
func (sh *scriptShares) forget(exists func(name string) bool) {
	maps.DeleteFunc(sh.users, func(name string, _ *userTime) bool { return !exists(name) })
}

func (sh *scriptShares) resetStats() {
	for _, u := range sh.users {
		u.calls, u.nanos = 0, 0
	}
}

// info writes the users with the most script time.
func (sh *scriptShares) info(b *strings.Builder) {
	busiest := slices.SortedFunc(maps.Values(sh.users), func(a, b *userTime) int {
		return cmp.Or(cmp.Compare(b.nanos, a.nanos), strings.Compare(a.name, b.name))
	})
	for i, u := range busiest[:min(len(busiest), maxShownUsers)] {
		info.Fields(b, "script_user"+strconv.Itoa(i), info.Parts{"calls", u.calls, "usec", u.nanos / 1000, "name", info.User(u.name)})
	}
}

// scriptRan implements scripting.Options.Ran. A trigger's time is part of its client's command, and a job has no client.
func (s *Server) scriptRan(waits *delay.Stats, began, nanos int64) {
	s.delays.scriptRan(waits, began, nanos)
	if c := s.running.client; waits != nil && c != nil && c.User != nil {
		s.sched.shares.charge(c, nanos)
	}
}
