package simulation

// What the clients together know of the data. world.mu guards it.

import (
	"strconv"
	"time"

	"github.com/evald/evald/internal/wire/reply"
)

func number(v reply.Value) int {
	n, _ := strconv.Atoi(v.Text) // null is 0
	return n
}

// A counter checks that reads and increments of a number are linearizable.
type counter struct {
	seen   int // the highest value that a client has got
	issued map[int]bool
}

// floor returns the least value that a command may see which is sent now.
func (w *world) floor(key string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.counters[key] == nil {
		w.counters[key] = &counter{issued: map[int]bool{}}
	}
	return w.counters[key].seen
}

func (c *client) sawValue(key string, floor, value int) {
	if value < floor {
		c.failf("%s reads %d from %s, after a client has got %d", c.name, value, key, floor)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counters[key].seen = max(c.counters[key].seen, value)
}

// gotUnique takes a number that no other client may get.
func (c *client) gotUnique(key string, value int) {
	c.floor(key)
	c.mu.Lock()
	twice := c.counters[key].issued[value]
	c.counters[key].issued[value] = true
	c.mu.Unlock()
	if twice {
		c.failf("%s is the second client to get %d from %s", c.name, value, key)
	}
}

func (c *client) incremented(key string, floor, value int) {
	c.sawValue(key, floor+1, value)
	c.gotUnique(key, value)
}

// An entry is an element that a client has tried to push to a list.
type entry struct {
	outcome  outcome
	position int    // from 1; 0: not known
	follows  string // the element that the same pipeline has pushed before
}

func (w *world) record(list map[string]entry, id string, e entry) {
	w.mu.Lock()
	defer w.mu.Unlock()
	list[id] = e
}

// checkList compares the entries with the elements that have turned up. So many acknowledged ones may be missing as lost says.
func (w *world) checkList(name string, entries map[string]entry, elements []string, lost int) {
	positions := map[string]int{}
	for i, id := range elements {
		if e, known := entries[id]; !known || e.outcome == notRun || positions[id] != 0 {
			w.failf("%s has %s twice, or although it was refused or never sent", name, id)
		}
		positions[id] = i + 1
	}
	for id, e := range entries {
		switch at := positions[id]; {
		case at == 0 && e.outcome == ran:
			if lost--; lost < 0 {
				w.failf("%s lacks %s, which was acknowledged", name, id)
			}
		case e.position != 0 && e.position != at:
			w.failf("%s has %s at %d, but the reply said %d", name, id, at, e.position)
		case at != 0 && positions[e.follows] > at:
			w.failf("%s has %s before %s, which was sent first", name, id, e.follows)
		}
	}
}

// lease is the lock as its holder sees it.
type lease struct {
	holder string
	until  time.Time
}

func (c *client) holdLock(until time.Time) {
	c.mu.Lock()
	other := c.lock
	if time.Now().Before(until) {
		c.lock = lease{c.name, until}
	}
	c.mu.Unlock()
	if time.Now().Before(until) && time.Now().Before(other.until) {
		c.failf("%s and %s hold the lock", other.holder, c.name)
	}
}

func (c *client) dropLock() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lock.holder == c.name {
		c.lock = lease{}
	}
}
