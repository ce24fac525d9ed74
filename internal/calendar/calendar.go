// Package calendar converts between instants and the dates and times of named time zones. Instants are unix ms. A wall time is what
// a zone's clocks show, held as the UTC time that shows the same.
//
// The zones come from a Database, never from the machine, so that all nodes and a replay agree. The standard library cannot do that:
// time.LoadLocation prefers the machine's files to time/tzdata. Any goroutine may call this package.
package calendar

import (
	"math"
	"time"
)

// The supported instants: the years 1 to 9999 in UTC.
const (
	MinTime = -62_135_596_800_000
	MaxTime = 253_402_300_799_999
)

// maxOffset exceeds the distance of every zone from UTC, in ms.
const maxOffset = 24 * 60 * 60 * 1000

// Offset returns how many ms a zone is ahead of UTC at t, and an instant after t until which that holds at least.
func Offset(t int64, zone *time.Location) (offset, until int64) {
	at := time.UnixMilli(t).In(zone)
	_, seconds := at.Zone()
	_, end := at.ZoneBounds()
	switch until = end.UnixMilli(); {
	case end.IsZero():
		until = math.MaxInt64
	case until <= t: // ZoneBounds ends a leap year one day early. No rule changes the clocks on that day
		until = t + time.Hour.Milliseconds()
	}
	return int64(seconds) * 1000, until
}

// Wall returns what the clocks of a zone show at t.
func Wall(t int64, zone *time.Location) time.Time {
	_, seconds := time.UnixMilli(t).In(zone).Zone()
	return time.UnixMilli(t + int64(seconds)*1000).UTC()
}

// Reach returns the first instant at which the clocks of a zone show wall or later. For a time that a change of the clocks skips,
// that is the instant of the change. For one that comes twice, it is the earlier.
func Reach(wall time.Time, zone *time.Location) int64 {
	for t := wall.UnixMilli() - maxOffset; ; {
		offset, until := Offset(t, zone)
		if at := max(t, wall.UnixMilli()-offset); at < until {
			return at
		}
		t = until
	}
}

// Units returns the periods that StartOf knows. A week begins on Monday.
func Units() []string { return []string{"day", "week", "sunday_week", "month", "quarter", "year"} }

// StartOf returns the first instant of the period that contains t, or of the n-th period after it. ok is false for an unknown unit.
func StartOf(t int64, unit string, zone *time.Location, n int) (start int64, ok bool) {
	wall := Wall(t, zone)
	year, month, day := wall.Date()
	switch unit {
	case "day":
		day += n
	case "week":
		day += 7*n - (int(wall.Weekday())+6)%7
	case "sunday_week":
		day += 7*n - int(wall.Weekday())
	case "month":
		month, day = month+time.Month(n), 1
	case "quarter":
		month, day = month+time.Month(3*n)-(month-1)%3, 1
	case "year":
		year, month, day = year+n, time.January, 1
	default:
		return 0, false
	}
	return Reach(time.Date(year, month, day, 0, 0, 0, 0, time.UTC), zone), true
}
