package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

// Contenders take locks and never release them. Each believes that it holds its lock from the reply until 90% of the TTL has
// passed since it asked. Two such intervals of one lock must not overlap in real time.

const contenders = 3

// leaseTTLs has the TTL of each lock. The longest outlasts most faults.
func leaseTTLs() []time.Duration {
	return []time.Duration{time.Second, 3 * time.Second, 10 * time.Second}
}

// A lease is a lock that was granted. Its times are those of world.now.
type lease struct {
	key, owner  string
	from, until int64
}

type leases struct {
	mu   sync.Mutex
	held []lease
}

// contend asks for the locks in turn until ctx ends.
func (l *leases) contend(ctx context.Context, c *client) {
	defer c.close()
	for ttls := leaseTTLs(); ctx.Err() == nil; c.token++ {
		ttl := ttls[c.token%len(ttls)]
		op := operation{name: "lease", key: fmt.Sprintf("{lease:%v}", ttl), value: fmt.Sprintf("%d.%d", c.id, c.token),
			expect: strconv.FormatInt(ttl.Milliseconds(), 10)}
		asked := c.w.now()
		if result, ok := c.try(ctx, op); ok && result[0] == '1' {
			l.mu.Lock()
			l.held = append(l.held, lease{op.key, op.value, c.w.now(), asked + int64(ttl)*9/10})
			l.mu.Unlock()
		}
		select {
		case <-ctx.Done():
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// check returns an error if two clients have held a lock at once, or if no lock has changed hands.
func (l *leases) check() error {
	slices.SortFunc(l.held, func(a, b lease) int { return cmp.Compare(a.from, b.from) })
	last := map[string]lease{}
	for _, b := range l.held {
		if b.from >= b.until { // the reply came too late to rely on
			continue
		}
		if a := last[b.key]; b.from < a.until {
			return fmt.Errorf("%s had two holders: %s got it at %v, and %s held it from %v for another %v", b.key, b.owner,
				time.Duration(b.from), a.owner, time.Duration(a.from), time.Duration(a.until-b.from))
		}
		last[b.key] = b
	}
	if len(l.held) <= len(last) {
		return fmt.Errorf("no lock has changed hands: %d were granted", len(l.held))
	}
	return nil
}
