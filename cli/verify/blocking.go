package verify

// This file replays a blocking pop when it was served. The log shows it when it began to wait, which may be before the push that fed it.
// In the replay's transaction a pop returns at once. One that finds nothing is tried again after each unit that uses one of its keys,
// until its timeout or its client's next command. The clients of a Unix socket cannot be told apart.

import (
	"fmt"
	"slices"

	"github.com/evald/evald/bench/monitorlog"
)

// Add replays a single call or a transaction, now or with the next ones.
func (v *Verifier) Add(calls ...Call) error {
	if len(calls) == 0 {
		return nil
	}
	first := calls[0]
	v.waiting.endOf(first.Client)
	if i := slices.IndexFunc(calls, Call.isFlush); i >= 0 && v.Shared != [2]*Shared{} {
		return v.addFlush(calls, i)
	}
	u, err := v.add(calls)
	if err != nil {
		return err
	}
	if first.WaitsUntil != 0 {
		if v.Waits != nil {
			v.Waits()
		}
		if served, err := v.served(u); !served {
			v.waiting.add(u, fmt.Sprint(first.Name(), first.Keys(v.Commands)))
			return err
		}
	}
	v.sent(calls)
	return v.wake(u.keys, first.Micros)
}

func (v *Verifier) sent(calls []Call) {
	if v.Sent != nil {
		for _, c := range calls {
			v.Sent(c)
		}
	}
}

// served runs the batch that ends with a pop, and reports whether that has found anything on the first side.
func (v *Verifier) served(pop *unit) (bool, error) {
	err := v.flush()
	return err == nil && !pop.outcomes[0][0].reply.IsNull(), err
}

// wake tries the pops that wait for any of the keys, the oldest first.
func (v *Verifier) wake(keys []monitorlog.Key, now int64) error {
	for keys = v.waiting.awaited(keys); len(keys) > 0; {
		served, err := v.serveOne(keys, now)
		if served == nil {
			return err
		}
		v.waiting.remove(served)
		keys = v.waiting.awaited(append(keys, served.keys...)) // BLMOVE may have fed another one
	}
	return nil
}

// serveOne returns the oldest pop on any of the keys that finds something, or nil.
func (v *Verifier) serveOne(keys []monitorlog.Key, now int64) (*waiter, error) {
	empty := map[string]bool{}
	for w := range v.waiting.on(keys, now) {
		r := *w.calls[0].Request
		if r.Name() != "xreadgroup" && empty[w.wanted] { // each group has its own entries
			continue
		}
		r.Micros = now
		u, err := v.add([]Call{{Request: &r, repeated: true}})
		if err != nil {
			return nil, err
		}
		if served, err := v.served(u); err != nil {
			return nil, err
		} else if served {
			v.sent(u.calls)
			return w, nil
		}
		empty[w.wanted] = true
	}
	return nil, nil
}
