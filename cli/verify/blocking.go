package verify

// This file replays a blocking pop when it was served. The log shows it when it began to wait, which may be before the push that fed it.
// In the replay's transaction a pop returns at once. One that finds nothing is tried again after each unit that uses one of its keys,
// until its timeout or its client's next command. The clients of a Unix socket cannot be told apart.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/bench/monitorlog"
)

// Add replays a single call or a transaction, now or with the next ones.
func (v *Verifier) Add(calls ...Call) error {
	if len(calls) == 0 {
		return nil
	}
	first := calls[0]
	v.waiting = slices.DeleteFunc(v.waiting, func(w *unit) bool {
		return w.calls[0].Client == first.Client && !strings.HasPrefix(first.Client, "unix:") || w.calls[0].WaitsUntil < first.Micros
	})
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
			v.waiting = append(v.waiting, u)
			return err
		}
	}
	v.sent(calls)
	return v.wake(slices.Clone(u.keys), first.Micros)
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
	var empty []string
	for i := 0; i < len(v.waiting); i++ {
		w := v.waiting[i]
		if !slices.ContainsFunc(w.keys, func(key monitorlog.Key) bool { return slices.Contains(keys, key) }) {
			continue
		}
		r := *w.calls[0].Request
		wanted := fmt.Sprint(r.Name(), w.calls[0].Keys(v.Commands))
		if r.Name() != "xreadgroup" && slices.Contains(empty, wanted) { // each group has its own entries
			continue
		}
		r.Micros = now
		u, err := v.add([]Call{{Request: &r, repeated: true}})
		if err != nil {
			return err
		}
		served, err := v.served(u)
		if err != nil {
			return err
		} else if !served {
			empty = append(empty, wanted)
			continue
		}
		v.sent(u.calls)
		v.waiting = slices.Delete(v.waiting, i, i+1)
		keys, empty, i = append(keys, w.keys...), nil, -1 // BLMOVE may have fed another one
	}
	return nil
}
