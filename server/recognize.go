package server

// The pass that protects the unmarked keys of bundled functions in an older store or an RDB file, and the report of all such keys. The
// loop runs both.

import (
	"log/slog"

	"github.com/evald/evald/engine"
)

const (
	recognizePause = 1      // ms between two steps, which leave the store time for their rows
	recognizeQuiet = 1000   // ms without another key, after which an import or a full sync counts as complete
	recognizeLog   = 60_000 // least ms between two reports, because a replica gets such keys all the time
)

// A recognizer paces engine.Keyspace.RecognizeStored. It also runs above maxmemory, because marks take no memory.
type recognizer struct {
	ks       *engine.Keyspace
	log      *slog.Logger
	uptime   *int64
	mayStore func() bool
	ownUnit  func(f func()) (ok bool)

	next         int64  // uptime of the next step
	seen, logged uint64 // values of Keyspace.Recognized
	seenAt       int64  // uptime
	nextLog      int64  // uptime
}

func (r *recognizer) due() bool { return r.ks.Recognizing() && !r.ks.InUnit() && r.mayStore() }

func (r *recognizer) phase() phase {
	return phase{in: ordinary, step: r.step, deadline: func() int64 { return max(dueIf(r.due()), r.next) }}
}

func (r *recognizer) step() {
	if !r.due() || *r.uptime < r.next {
		return
	}
	r.next = *r.uptime + recognizePause
	r.ownUnit(r.ks.RecognizeStored)
	if !r.ks.Recognizing() {
		r.logCount()
	}
}

// report logs the keys that have arrived from other servers, once no more of them follow.
func (r *recognizer) report() {
	if n := r.ks.Recognized(); n != r.seen {
		r.seen, r.seenAt = n, *r.uptime
	} else if n > r.logged && *r.uptime >= max(r.seenAt+recognizeQuiet, r.nextLog) {
		r.nextLog = *r.uptime + recognizeLog
		r.logCount()
	}
}

func (r *recognizer) logCount() {
	if n := r.ks.Recognized(); n > r.logged {
		r.log.Info("Recognized keys of bundled functions, and protected them from eviction", "keys", n-r.logged)
		r.logged = n
	}
}
