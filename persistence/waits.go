package persistence

import "time"

// NotifyWaits sets the functions that learn how long backpressure has lasted, each time it ends. It must precede the first Commit.
// Any goroutine may call held, when no commit could begin because the tables were behind. Batch calls blocked, when it has waited
// for room in the queue. Neither may use the store.
func (s *Store) NotifyWaits(held, blocked func(time.Duration)) { s.onHeld, s.onBlocked = held, blocked }

// behind reports whether adding a commit to the write buffer may have to wait.
func (s *Store) behind() bool {
	return s.applier.full.Load() || s.Throttles() || s.late.bytes.Load() > 0
}

// reportWait passes the time since began to notify, if that is set.
func reportWait(notify func(time.Duration), began time.Time) {
	if notify != nil {
		notify(time.Since(began))
	}
}
