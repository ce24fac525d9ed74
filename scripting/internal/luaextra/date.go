// Package luaextra has the functions of redis.date, redis.crypto and redis.base64 that need no server. Scripts and Lua tests share them.
package luaextra

// The table redis.date: instants in unix ms, as text and as periods of a time zone.

import (
	"math"
	"strings"
	"time"

	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/scripting/lua"
)

const (
	dateSteps     = 50 // what a conversion costs, in steps of the VM
	maxDateFormat = 256
)

// A Varying function may give another result in another process, so a recording has to keep its result.
type Varying struct {
	Name   string
	Result func(*lua.Call) lua.Value
}

// Zones looks up a time zone by its name.
type Zones func(name string) (*time.Location, error)

// Dates returns the functions of redis.date besides now. They vary with the time zone database.
func Dates(zones Zones) []Varying {
	return []Varying{{"format", zones.dateFormat}, {"parse", zones.dateParse}, {"start_of", zones.dateStartOf}}
}

func checkInstant(c *lua.Call, i int) int64 {
	ms := math.Floor(c.CheckNumber(i))
	if !(ms >= calendar.MinTime && ms <= calendar.MaxTime) {
		c.ArgError(i, "not a time in unix ms from the year 1 to 9999")
	}
	return int64(ms)
}

func (zones Zones) optZone(c *lua.Call, i int) *time.Location {
	zone, err := zones(c.OptString(i, "UTC"))
	if err != nil {
		c.ArgError(i, err.Error())
	}
	return zone
}

func checkDateFormat(c *lua.Call, i int, parsing bool) string {
	format := c.CheckString(i)
	if len(format) > maxDateFormat {
		c.ArgError(i, "the format is longer than 256 bytes")
	}
	if err := calendar.CheckFormat(format, parsing); err != nil {
		c.ArgError(i, err.Error())
	}
	c.Steps(4 * len(format))
	return format
}

// dateFormat is format(ms, format, zone).
func (zones Zones) dateFormat(c *lua.Call) lua.Value {
	c.Steps(dateSteps)
	var text [64]byte
	ms, zone := checkInstant(c, 1), zones.optZone(c, 3)
	if !c.Has(2) {
		return c.NewString(calendar.AppendISO(text[:0], ms, zone))
	}
	return c.NewString(calendar.AppendFormat(text[:0], ms, checkDateFormat(c, 2, false), zone))
}

// dateParse is parse(text, format, zone).
func (zones Zones) dateParse(c *lua.Call) lua.Value {
	c.Steps(dateSteps)
	text, zone := c.CheckString(1), zones.optZone(c, 3)
	var ms int64
	var ok bool
	if c.Has(2) {
		ms, ok = calendar.Parse(text, checkDateFormat(c, 2, true), zone)
	} else {
		ms, ok = calendar.ParseISO(text, zone)
	}
	if !ok {
		return lua.Nil
	}
	return lua.Number(float64(ms))
}

// dateStartOf is start_of(ms, unit, zone, n).
func (zones Zones) dateStartOf(c *lua.Call) lua.Value {
	c.Steps(dateSteps)
	const most = 4_000_000 // more days than the years 1 to 9999 have
	ms, unit, zone, n := checkInstant(c, 1), c.CheckString(2), zones.optZone(c, 3), 0.0
	if c.Has(4) {
		n = c.CheckNumber(4)
	}
	if n != math.Trunc(n) {
		c.ArgError(4, "not an integer")
	}
	start, ok := calendar.StartOf(ms, unit, zone, int(min(max(n, -most), most)))
	if !ok {
		c.ArgError(2, "expected one of "+strings.Join(calendar.Units(), ", "))
	}
	if start < calendar.MinTime || start > calendar.MaxTime {
		c.Errorf("the period begins outside the years 1 to 9999")
	}
	return lua.Number(float64(start))
}
