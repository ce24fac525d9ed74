package trigger

// Firing triggers at the end of a unit.

import (
	"slices"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/engine/stream"
)

// Code is the set of loaded libraries.
type Code interface {
	// Registrations returns those of a library; none if it is absent or quarantined.
	Registrations(library string) []*Registration
	// Version returns the number of a library's current version.
	Version(library string) int
	// RunsAsOwner reports whether a library has a function or command with the flag run-as-owner.
	RunsAsOwner(library string) bool
	// Wakes reports whether a library declares a type with a wake callback.
	Wakes(library string) bool
	// FromFile reports whether a library comes from a loadmodule line.
	FromFile(library string) bool
	// Waiting returns the quarantined libraries that require one of these, directly or through each other.
	Waiting(libraries []string) []string
}

// Host is what the dispatcher needs of the server.
type Host struct {
	// Client returns a client with the present permissions of a user, valid until the next call; nil if the user is gone.
	Client func(user string) command.Client
	// HasUser reports whether a user exists.
	HasUser func(user string) bool
	// Deployer describes the user of the running command. It adds a refusal of TRIGGER OWNER to ACL LOG.
	Deployer func() Deployer
	// Unit runs f as a unit. It returns false if a panic or a conflict has undone it.
	Unit func(f func()) bool
	// Writable reports whether writes are neither paused nor refused.
	Writable func() bool
	// Yield is called before each callback. It may preempt the running unit, and returns false if nothing can.
	Yield func() bool
	// Mark returns a position among the running unit's messages, and Unwind drops those after it.
	Mark   func() int
	Unwind func(mark int)
	// MaxRuntime returns trigger-max-runtime in ms.
	MaxRuntime func() int64
	// MaxLetterMemory returns how many bytes all dead letters together may take.
	MaxLetterMemory func() int64
	// MaxBacklogMemory returns how many bytes the waiting entries of a stream may take while they hold up its trims.
	MaxBacklogMemory func() int64
	// Muted reports whether the writes of a call fire nothing.
	Muted func(c *command.Ctx) bool
	// Failed, if set, hears of each failure that no client gets as its reply. A unit that runs again repeats it.
	Failed func(Failure)
}

// A Failure is that of a job, or of a trigger for an expiry or eviction.
type Failure struct {
	Name, Library string // of the registration; Library is "" if that is gone
	Key           string
	Error         string // ends with the kind and name: "... (timer remind)"
	Dead          bool   // it is not retried
}

// Redacted returns the failure without data.
func (f Failure) Redacted() Failure {
	f.Key, f.Error = disclose.Redacted, disclose.Error(f.Error)
	return f
}

// A Dispatcher runs the triggers and jobs of one keyspace.
type Dispatcher struct {
	ks   *engine.Keyspace
	env  *command.Env
	host Host
	code Code

	catalog catalog
	all     []*binding // sorted by name
	byName  map[string]*binding
	newest  *prefixTree

	lanes       []lane
	queuesSeen  int // how many of the engine's queues lanes covers
	cronsStale  bool
	slotChanges uint64                       // that the crons reflect
	batch       [engine.PrefetchBatch][]byte // keys of the jobs that run next
	lastLetter  int64                        // the newest id of a dead letter
	untrimmed   bool                         // dead letters may exceed their limit
	trimFailed  bool                         // the last TrimLetters was undone
	dropped     map[string]int64             // dead letters beyond the limit, by the name of their registration
	inJobs      bool                         // RunDue is running, and perhaps preempted
	redact      bool                         // see RedactErrors
	encoded     []byte                       // scratch

	*firing
	spare []*firing // for units that run while others are preempted
}

// firing is the state of one unit. The unit can be preempted between two callbacks.
type firing struct {
	history  *engine.History
	prefixes *prefixTree      // its history refers to the groups, so they do not change while it is preempted
	job      job              // the running one
	spent    int64            // ns of CPU time of all callbacks
	overruns map[*binding]int // expiries and evictions that failed after trigger-max-runtime
	blocking bool             // the unit cannot be preempted
	evicting bool             // an eviction has caused the running callback
	mode     Mode
	moves    []move // undo log of WatchedKey.Seen
	cascade  int64  // ns left for the calls that triggers cause
	event    Event
	old, new engine.Version

	// ungrouped has the streams that the unit has added to while they lacked a consumer's group, with their removedEntries before that.
	ungrouped map[*stream.Stream]int64
}

// A move records that trigger i of a key had seen its history up to a position.
type move struct {
	key     *engine.WatchedKey
	i, from int
}

// Mode modifies Fire.
type Mode uint8

// The modes.
const (
	RemovalsOnly Mode = 1 << iota // the unit's own writes fire nothing, so it cannot be refused
	DryRun                        // the caller will undo everything; nothing is counted
)

// Limits of recursion. Depth alone would not bound triggers that each write many keys.
const (
	maxDepth       = 16
	cascadeRuns    = 10 // times trigger-max-runtime for all calls that triggers cause
	cascadePerCall = int64(time.Millisecond)
)

// maxOverruns is how often a trigger may run out of time for expired keys in one unit that cannot be preempted.
const maxOverruns = 2

// Init connects a zero Dispatcher, before the keyspace is loaded.
func (d *Dispatcher) Init(ks *engine.Keyspace, env *command.Env, code Code, host Host) {
	d.ks, d.env, d.code, d.host = ks, env, code, host
	d.catalog.rows, d.dropped = map[string]*libraryRow{}, map[string]int64{}
	d.firing = d.newFiring()
	ks.RegisterRows(rowPrefix, &d.catalog)
	d.bind()
}

func (d *Dispatcher) newFiring() *firing {
	f := &firing{history: d.ks.NewHistory()}
	f.history.Watch = func(db int, key []byte) int { return f.prefixes.match(db, key) }
	return f
}

// Preempted runs turn, in which other units may fire triggers while the running one is preempted.
func (d *Dispatcher) Preempted(turn func()) {
	if len(d.spare) == 0 {
		d.spare = append(d.spare, d.newFiring())
	}
	own, last := d.firing, len(d.spare)-1
	d.firing, d.spare = d.spare[last], d.spare[:last]
	d.prefixes = d.newest
	turn()
	d.firing, d.spare = own, append(d.spare, d.firing)
}

// MaxRuntime returns how many ms a callback may run.
func (d *Dispatcher) MaxRuntime() int64 { return d.host.MaxRuntime() }

// leads reports whether this server decides what happens to its data.
func (d *Dispatcher) leads() bool { return !d.ks.Following && !d.ks.Linked() && !d.env.Loading }

// Fire runs the triggers for the running unit's changes after its first touches. After an error the caller must undo
// these changes. It can raise engine.Conflict.
func (d *Dispatcher) Fire(first int, mode Mode) error {
	if !d.history.Pending(first) || !d.leads() {
		return nil
	}
	d.open(first, mode)
	if mode&RemovalsOnly != 0 {
		d.env.Mark = 0 // a unit of the loop has not read the clock
	}
	err := d.drain(0, 0)
	if mode&DryRun != 0 {
		d.history.Close()
	}
	return err
}

// open takes charge of the running unit: later calls of Fire do nothing, so the caller must drain.
func (d *Dispatcher) open(first int, mode Mode) {
	d.history.Open(first)
	const maxKept = 1024
	if cap(d.moves) > maxKept {
		d.moves = nil
	}
	d.mode, d.moves, d.cascade, d.overruns, d.evicting = mode, d.moves[:0], 0, nil, false
}

// drain fires the triggers for the edits from an index on, then those for their writes, and so on.
func (d *Dispatcher) drain(from, depth int) error {
	h := d.history
	h.Read()
	for ; from < len(h.Edits); depth++ {
		for end := len(h.Edits); from < end; from++ {
			edit := h.Edits[from]
			k := edit.Key
			for i, b := range d.watchers(k) {
				for k.Seen[i] <= edit.At {
					step, ok := h.Next(k, k.Seen[i])
					if !ok {
						break
					}
					if err := d.react(b, k, i, step, depth); err != nil {
						if refusal, ok := err.(*refusal); ok && depth > 0 {
							refusal.indirect = append([]byte{}, k.Name...)
						}
						return err
					}
				}
			}
		}
	}
	return nil
}

// watchers returns the triggers and consumers of a key. k.Seen has a position for each.
func (d *Dispatcher) watchers(k *engine.WatchedKey) []*binding {
	list := d.prefixes.groups[k.Group]
	for len(k.Seen) < len(list) {
		k.Seen = append(k.Seen, 0)
	}
	return list
}

func (d *Dispatcher) see(k *engine.WatchedKey, i, to int) {
	d.moves = append(d.moves, move{k, i, k.Seen[i]})
	k.Seen[i] = to
}

// describe returns the event of a step, nil if the key was created and removed again.
func (d *Dispatcher) describe(k *engine.WatchedKey, step engine.Step) *Event {
	d.old.Set(d.history, k, step.From)
	d.new.Set(d.history, k, step.To)
	e := &d.event
	*e = Event{Key: k.Name, Change: Delete, Old: Value{live: &d.old}, New: Value{live: &d.new}, Attempt: 1}
	switch had, has := d.old.Type() != engine.TypeNone, d.new.Type() != engine.TypeNone; {
	case had && has:
		e.Change = Update
	case has:
		e.Change = Create
	case !had:
		return nil
	case step.Cause == engine.ByExpiry:
		e.Change = Expire
	case step.Cause == engine.ByEviction:
		e.Change = Evict
	}
	return e
}

// react tells watcher i of a key about one step.
func (d *Dispatcher) react(b *binding, k *engine.WatchedKey, i int, step engine.Step, depth int) error {
	d.see(k, i, step.To)
	e, refusable := d.describe(k, step), step.Cause == engine.ByCommand
	switch {
	case e == nil, b.Ignores[e.Change], refusable && depth == 0 && d.mode&RemovalsOnly != 0:
	case b.Kind == Consumer:
		return d.streamChanged(b, e, refusable)
	case b.paused:
		d.count(&b.missed, 1)
	case refusable:
		return d.notify(b, e, k, i, depth)
	default:
		if err := d.removed(b, step.Cause, depth, func() error { return d.notify(b, e, k, i, depth) }); err != nil {
			d.bury(b, d.describe(k, step), err)
		}
	}
	return nil
}

// removed runs notify for an expiry or eviction. A failure does not end the unit, so a looping trigger could take its
// whole time for every key.
func (d *Dispatcher) removed(b *binding, cause engine.Cause, depth int, notify func() error) error {
	if d.blocking && d.overruns[b] >= maxOverruns {
		return d.fail(b, "ERR not run, because it has exceeded trigger-max-runtime twice in a command that blocks all clients")
	}
	before, evicting := d.spent, d.evicting
	d.evicting = evicting || cause == engine.ByEviction
	err := d.try(depth+1, notify)
	d.evicting = evicting
	if err != nil && d.spent-before >= d.MaxRuntime()*int64(time.Millisecond) {
		if d.overruns == nil {
			d.overruns = map[*binding]int{}
		}
		d.overruns[b]++
	}
	return err
}

// notify calls trigger i of a key. What it writes to that key does not fire it again.
func (d *Dispatcher) notify(b *binding, e *Event, k *engine.WatchedKey, i, depth int) (err error) {
	h := d.history
	upToDate := k.Seen[i] == h.Now()
	switch {
	case depth == 0:
		d.cascade += cascadePerCall
		err = d.call(b, e)
	case depth >= maxDepth:
		return d.fail(b, "ERR triggers fire each other more than 16 levels deep")
	case -d.cascade/1e6 > cascadeRuns*d.MaxRuntime():
		return d.fail(b, "ERR triggers fire each other for more than 10 times trigger-max-runtime")
	default:
		err = d.call(b, e)
		d.cascade -= e.CPUTime
	}
	h.Read()
	if upToDate {
		d.see(k, i, h.Now())
	}
	return err
}

// call runs a callback as the owner of its library.
func (d *Dispatcher) call(b *binding, e *Event) error {
	if b.Call == nil {
		return d.quarantined(b)
	}
	e.DryRun, e.Urgent = d.mode&DryRun != 0, d.evicting
	d.blocking = e.DryRun || !d.host.Yield() // a dry run is inside its command
	e.Owner = d.host.Client(b.owner)
	if e.Owner == nil || b.owner == "" {
		return d.fail(b, lacksOwner(b.library, b.owner))
	}
	e.Private = false
	err := b.Call(e)
	d.spent += e.CPUTime
	d.count(&b.calls, 1)
	if err != nil {
		refusal := d.fail(b, err.Error())
		refusal.private = e.Private
		return refusal
	}
	return nil
}

func (d *Dispatcher) quarantined(b *binding) error {
	return d.fail(b, "ERR library '"+b.library+"' is quarantined: load it again, or use TRIGGER PAUSE")
}

func (d *Dispatcher) count(counter *int64, n int64) {
	if d.mode&DryRun == 0 {
		*counter += n
	}
}

// report passes a failure to the host.
func (d *Dispatcher) report(b *binding, e *Event, err error, dead bool) {
	if d.host.Failed != nil && d.mode&DryRun == 0 {
		d.host.Failed(Failure{Name: b.Name, Library: b.library, Key: string(e.Key), Error: err.Error(), Dead: dead})
	}
}

// try runs f and the triggers that it fires, at the given depth. If any of them fails, it undoes them all.
func (d *Dispatcher) try(depth int, f func() error) error {
	h := d.history
	h.Read()
	save, mark, edits, moves := d.ks.Savepoint(), d.host.Mark(), len(h.Edits), len(d.moves)
	err := f()
	if err == nil {
		err = d.drain(edits, depth)
	}
	if err == nil {
		d.ks.Release(save)
		return nil
	}
	h.RollbackTo(save)
	d.host.Unwind(mark)
	for _, m := range slices.Backward(d.moves[moves:]) {
		m.key.Seen[m.i] = m.from
	}
	d.moves = d.moves[:moves]
	return err
}

// deliver calls a callback for an event that does not come from the unit's history.
func (d *Dispatcher) deliver(b *binding, e *Event) error {
	if k := d.history.Key(d.ks.DB(b.DB), e.Key); k != nil && b.Kind == Trigger {
		if i := slices.Index(d.watchers(k), b); i >= 0 {
			d.see(k, i, d.history.Now())
			return d.notify(b, e, k, i, 0)
		}
	}
	return d.call(b, e)
}

// expire removes a key if its time is over, and fires the triggers for that. It reports whether the key exists afterwards.
func (d *Dispatcher) expire(db int, key []byte) bool {
	_ = d.try(0, func() error { d.ks.DB(db).Has(key); return nil }) // expiry cannot be refused
	return d.ks.DB(db).Has(key)
}
