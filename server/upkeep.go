package server

// The phases that wake modules' values at their deadlines, and fill the indexes of their vectors. They run on the loop.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/acl"
)

const (
	wakeBudget = time.Millisecond // of one turn
	fillBudget = 250 * time.Microsecond

	// maxWakeRuntime applies without trigger-max-runtime, in ms, because no client could kill the callback.
	maxWakeRuntime = 1000
	// wakeCooldown is how many times its run-time limit a type is skipped after a callback has failed that slowly. Otherwise an endless
	// loop would take all of the server's time, given enough values.
	wakeCooldown = 10
)

type upkeep struct {
	ks         *engine.Keyspace
	scripts    *scripting.Runtime
	unit       func(func()) bool
	fire       func(change func() error) error
	convert    func(engine.ModuleRef) bool
	running    *running
	nanotime   func() int64
	uptimeAt   func(unixMillis int64) int64
	writable   func() bool
	full       func() bool
	maxRuntime func() int64
	failed     func(f CallbackFailure, log bool)

	calls, errors int64
	skipUntil     map[string]int64 // by type, Unix ms: see wakeCooldown
	quietUntil    int64            // when a failure is logged again
}

func (s *Server) newUpkeep() upkeep {
	return upkeep{ks: s.ks, scripts: s.scripts, unit: s.ownUnit, full: s.callbacks.full, failed: s.callbacks.wakeFailed,
		fire: s.callbacks.withTriggers, convert: s.converter.convertValue, running: &s.running,
		nanotime:   func() int64 { return s.env.Nanotime() },
		uptimeAt:   func(at int64) int64 { return s.clock.Uptime + at - s.clock.Millis },
		maxRuntime: func() int64 { return cmp.Or(int64(s.config.TriggerMaxRuntime), maxWakeRuntime) },
		writable: func() bool {
			return s.member.leads && s.member.handover == nil && !s.env.Loading && !s.ks.Linked() && !s.env.ReadOnlyReplica &&
				s.env.RefuseWrites == nil && s.paused.until == 0 && !s.ending.stopped && !s.ending.leaving
		},
		skipUntil: map[string]int64{},
	}
}

// nextWake returns when a value is due, in Unix ms; 0 if none has a deadline or none may be woken.
func (u *upkeep) nextWake() int64 {
	if at := u.ks.NextWake(); at != 0 && u.writable() {
		return at
	}
	return 0
}

func (u *upkeep) due() bool {
	at := u.nextWake()
	return at != 0 && at <= u.ks.Now()
}

func (u *upkeep) wakePhase() phase {
	return phase{in: ordinary | nested, step: u.wakeValues, deadline: func() int64 {
		if at := u.nextWake(); at != 0 {
			return u.uptimeAt(max(at, u.ks.Now()))
		}
		return never
	}}
}

func (u *upkeep) wakeValues() {
	if !u.due() {
		return
	}
	end := u.nanotime() + int64(wakeBudget)
	for more := true; more; more = u.due() && u.nanotime() < end {
		u.ks.WakeNext(u.skipUntil, u.wake)
	}
}

// fails reports whether the callback cannot be expected to remove the deadline of a value soon.
func (u *upkeep) fails(m *engine.ModuleValue) bool {
	return u.ks.WakeFails(m.Ref()) || u.skipUntil[string(m.TypeName())] > u.ks.Now()
}

func (u *upkeep) wake(db *engine.DB, key []byte, typeName string) engine.WakeResult {
	now, began, limit := u.ks.Now(), u.nanotime(), u.maxRuntime()
	var library string
	var err error
	ended := u.unit(func() {
		u.ks.NoTouch, u.running.own = true, wakeUnit
		defer func() { u.ks.NoTouch = false }()
		err = u.fire(func() (err error) {
			library, err = u.scripts.Wake(db, key, typeName, limit, u.full())
			db.CountAsExpiry(key)
			return err
		})
	})
	if conflict := u.running.conflict; !ended && conflict != nil {
		if conflict.Await.Need != 0 { // also above maxmemory, where only wake may be able to free some
			u.convert(conflict.Await.Value)
		}
		return engine.WakePostponed
	}
	u.calls++
	if err == nil && ended {
		return engine.Woken
	} else if err == nil {
		return engine.WakeFailed // a panic has its own report
	}
	u.errors++
	if time.Duration(u.nanotime()-began).Milliseconds() >= limit {
		u.skipUntil[typeName] = now + wakeCooldown*limit
	}
	log := now >= u.quietUntil
	if log {
		u.quietUntil = now + letterLogInterval.Milliseconds()
	}
	u.failed(CallbackFailure{Name: typeName, Library: library, Key: string(key), Error: fmt.Sprintf("%.1000s (wake %s)", err, typeName)}, log)
	return engine.WakeFailed
}

// withTriggers runs change and then its triggers in the open unit. If a trigger fails, it undoes both.
func (h *callbackHost) withTriggers(change func() error) error {
	s := h.s
	if !s.ks.Watched {
		return change()
	}
	save, mark := s.ks.Savepoint(), s.pushes.list.len()
	err := change()
	if err == nil {
		s.env.Mark = 0
		err = s.triggers.Fire(0, 0)
	}
	if err == nil {
		s.ks.Release(save)
		return nil
	}
	s.ks.RollbackTo(save)
	s.pushes.drop(mark)
	return err
}

// wakeClient implements scripting.Options.WakeClient.
func (h *callbackHost) wakeClient(library string, db *engine.DB, key []byte) (command.Client, error) {
	owner, err := h.s.triggers.WakeOwner(library)
	if err != nil {
		return nil, err
	}
	client := h.clientOf(owner)
	h.place(db, key)
	return client, nil
}

// untrustedDeployer implements scripting.Options.UntrustedDeployer. Of several such users it returns the first by name.
func (h *callbackHost) untrustedDeployer(owner command.Client) (name string) {
	may := func(user *acl.User, spec *command.Spec) bool {
		first, second, _ := strings.Cut(spec.FullName(), "|")
		return user.Unrestricted() || user.Check(spec, [][]byte{[]byte(first), []byte(second)}) == nil
	}
	for _, user := range h.s.acl.Users {
		if user != owner.(*conn).User && (name == "" || user.Name < name) && !may(user, h.owner) &&
			slices.ContainsFunc(h.deploys, func(spec *command.Spec) bool { return may(user, spec) }) {
			name = user.Name
		}
	}
	return name
}

func (h *callbackHost) wakeFailed(f CallbackFailure, log bool) {
	h.failed(f)
	if !log {
		return
	}
	if h.s.config.ScriptErrorsRedact {
		f = f.Redacted()
	}
	h.s.opts.Log.Warn("Waking a module's value failed and will be retried; further failures are not logged for a minute",
		"type", f.Name, "library", f.Library, "key", f.Key[:min(len(f.Key), 100)], "error", f.Error)
}

func (u *upkeep) fillPhase() phase {
	return phase{in: ordinary, step: u.fillIndexes,
		deadline: func() int64 { return dueIf(u.scripts.VectorIndexes().Filling() || u.startsIndexes()) }}
}

// startsIndexes reports whether a set of vectors waits for its index.
func (u *upkeep) startsIndexes() bool { return u.ks.LacksVectorIndexes() && !u.ks.InUnit() }

func (u *upkeep) fillIndexes() {
	if u.startsIndexes() {
		u.scripts.VectorIndexes().StartMissing(u.ks)
	}
	if indexes := u.scripts.VectorIndexes(); indexes.Filling() {
		for end := u.nanotime() + int64(fillBudget); indexes.Filling() && u.nanotime() < end; {
			indexes.Fill()
		}
	}
}

// info returns its fields of INFO stats.
func (u *upkeep) info() []any {
	deadlines, failing := u.ks.Deadlines()
	graphs, backlog := u.scripts.VectorIndexes().Stats()
	var lag int64
	if at := u.ks.NextWake(); at != 0 {
		lag = max(u.ks.Now()-at, 0)
	}
	return []any{"wake_deadlines", deadlines, "wake_failing", failing, "wake_lag_ms", lag, "wake_calls", u.calls, "wake_errors", u.errors,
		"vector_graphs", graphs, "vector_graph_backlog", backlog + u.ks.UnindexedVectors()}
}
