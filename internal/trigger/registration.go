// Package trigger decides when the callbacks of function libraries run. A trigger runs inside the execution unit that
// changed its key. A job (a timer, a cron schedule or a stream consumer) is a record of the engine's hidden database, and
// runs in a unit that also removes or advances that record. So the effects of both commit exactly once.
//
// The package knows neither Lua nor connections: see Code and Host. Everything runs on the command loop.
package trigger

import (
	"errors"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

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
	Prefix   string        // trigger, consumer
	Ignores  [Changes]bool // trigger
	Retries  int           // timer, cron, consumer
	MaxLag   int64         // consumer; 0: none
	Key      string        // cron
	Schedule Schedule      // cron

	// Call runs the callback within the open unit, and returns its error reply. It can raise engine.Conflict.
	Call func(e *Event) error
}

// A Schedule gives the times of a cron job, in unix ms.
type Schedule struct {
	Text  string // identifies it
	every int64
	spec  cron.Schedule
}

// Every returns the schedule of all multiples of ms.
func Every(ms int64) Schedule {
	return Schedule{Text: "every " + itoa(ms) + " ms", every: ms}
}

// ParseSchedule reads a cron expression of five fields, in UTC.
func ParseSchedule(text string) (s Schedule, err error) {
	fields := strings.Fields(text)
	if len(fields) != 5 || strings.Contains(text, "=") { // the parser would take a time zone
		return s, errors.New("expected five fields: minute, hour, day of month, month, day of week")
	}
	for _, f := range fields {
		if strings.Contains(","+f+",", ",,") {
			return s, errors.New("a list has an empty item")
		}
	}
	s.Text = strings.Join(fields, " ")
	if s.spec, err = cron.ParseStandard(s.Text); err != nil {
		return s, err
	}
	if s.after(0) == MaxTime {
		return s, errors.New("no date matches it")
	}
	return s, nil
}

// after returns the first time later than t.
func (s Schedule) after(t int64) int64 {
	if s.every != 0 {
		return (t/s.every + 1) * s.every
	}
	for _, years := range []int{0, 4} { // Next searches five years, and leap days can be eight apart
		if next := s.spec.Next(time.UnixMilli(t).UTC().AddDate(years, 0, 0)); !next.IsZero() {
			return next.UnixMilli()
		}
	}
	return MaxTime
}

// maxMissed bounds the work of counting.
const maxMissed = 100_000

// count returns the number of times with from < t <= to.
func (s Schedule) count(from, to int64) (n int64) {
	if s.every != 0 {
		return max(0, to/s.every-from/s.every)
	}
	for t := s.after(from); t <= to && n < maxMissed; t = s.after(t) {
		n++
	}
	return n
}
