// Package trigger decides when the callbacks of function libraries run. A trigger runs inside the execution unit that
// changed its key. A job (a timer, a cron schedule or a stream consumer) is a record of the engine's hidden database, and
// runs in a unit that also removes or advances that record. So the effects of both commit exactly once.
//
// The package knows neither Lua nor connections: see Code and Host. Everything runs on the command loop.
package trigger

// Kind is the kind of a registration. Rows store it.
type Kind string

// The kinds.
const (
	Trigger  Kind = "trigger"
	Timer    Kind = "timer"
	Cron     Kind = "cron"
	Consumer Kind = "consumer"
)

// Change is what happened to a key. Dead letters store its number.
type Change uint8

// The changes.
const (
	Create Change = iota
	Update
	Delete
	Expire
	Evict
	Changes // their number
)

// ChangeNames returns the names of the changes, by number.
func ChangeNames() []string { return []string{"create", "update", "delete", "expire", "evict"} }

func (c Change) String() string { return ChangeNames()[c] }

// Limits of registrations and timers.
const (
	MaxName        = 100
	DefaultRetries = 6
	MaxRetries     = 1000
	MaxArgs        = 64 << 10            // bytes of a timer's arguments
	MaxTime        = 253_402_300_799_999 // unix ms: the end of the year 9999
)

// A Registration is what a library declares. It does not change once the library is loaded.
type Registration struct {
	Kind     Kind
	Name     string
	Line     int // in the library
	DB       int
	AnyDB    bool          // timer: it runs in the database in which it was set. DB is 0
	Prefix   string        // trigger, consumer
	Ignores  [Changes]bool // trigger
	Retries  int           // timer, cron, consumer
	MaxLag   int64         // consumer; 0: none
	Key      string        // cron
	Schedule Schedule      // cron

	// Call runs the callback within the open unit, and returns its error reply. It can raise engine.Conflict.
	Call func(e *Event) error
}

// Database returns the database in which the callback runs for an event.
func (r *Registration) Database(e *Event) int {
	if r.AnyDB {
		return e.DB
	}
	return r.DB
}
