package server

// The pass that stores the medium collections of an older store as one block each. The loop runs it.

import (
	"log/slog"

	"github.com/evald/evald/engine"
)

// repackPause is the time between two steps, in ms. It leaves the store time for their rows.
const repackPause = 2

// A repacker paces engine.Keyspace.Repack. It also runs above maxmemory, because it frees memory.
type repacker struct {
	ks       *engine.Keyspace
	log      *slog.Logger
	uptime   *int64
	mayStore func() bool
	ownUnit  func(f func()) (ok bool)

	next int64 // uptime of the next step
	keys int   // converted so far
}

func (r *repacker) due() bool { return r.ks.Repacking() && !r.ks.InUnit() && r.mayStore() }

func (r *repacker) phase() phase {
	return phase{in: ordinary, step: r.step, deadline: func() int64 { return max(dueIf(r.due()), r.next) }}
}

func (r *repacker) step() {
	if !r.due() || *r.uptime < r.next {
		return
	}
	r.next = *r.uptime + repackPause
	r.ownUnit(func() { r.keys += r.ks.Repack() })
	if r.keys > 0 && !r.ks.Repacking() {
		r.log.Info("Converted collections to the compact layout", "keys", r.keys)
	}
}
