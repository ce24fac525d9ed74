package luatest

// This file lets a test choose its date. Server time never runs backwards, so the test gets a new server.

import (
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/scripting/lua"
)

// A datedServer is a Server that can begin at any time.
type datedServer interface {
	// RenewAt is Renew with a clock that stands at the given time.
	RenewAt(time.Time) error
}

// lastYear leaves room for clock.advance before server time overflows, in 2262.
const lastYear = 2199

// setClock is clock.set(time). Once a test has used the server, it acts like clock.advance.
func (r *runner) setClock(c *lua.Call) int {
	used := r.run.used
	r.inTest(c, "clock.set")
	ms := checkTime(c)
	server, ok := r.server.(datedServer)
	switch {
	case !ok:
		r.end(c, skip("clock.set cannot move the clock of this server"))
	case !used:
		r.lost = r.restartAt(server, ms)
		r.end(c, r.lost)
		return c.Return1(lua.Nil)
	case !r.run.dated:
		c.Errorf("the first clock.set must come before the test's other calls")
	case ms*1000 < r.time:
		c.Errorf("clock.set cannot go back from %s: use another test", calendar.AppendISO(nil, r.time/1000, time.UTC))
	}
	return r.advanceBy(c, ms-r.time/1000)
}

// checkTime returns the first argument in ms since 1970.
func checkTime(c *lua.Call) int64 {
	end := time.Date(lastYear+1, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	ms, ok := int64(0), false
	if v := c.Arg(1); v.IsString() {
		ms, ok = calendar.ParseISO(v.Str(), time.UTC)
	} else if v.IsNumber() {
		ms, ok = int64(v.Number()), v.Number() == math.Trunc(v.Number())
	}
	if !ok || ms < 0 || ms >= end {
		c.ArgError(1, "expected a time from 1970 to "+strconv.Itoa(lastYear)+", in milliseconds or like '2026-03-29 03:00'")
	}
	return ms
}

// restartAt replaces the server. That does not count towards the test's timeout.
func (r *runner) restartAt(server datedServer, ms int64) error {
	left := time.Until(r.run.deadline)
	r.hangUp()
	r.time, r.run.dated, r.run.changed = ms*1000, true, true
	if err := server.RenewAt(time.UnixMilli(ms)); err != nil {
		return err
	}
	r.run.deadline = time.Now().Add(left)
	if err := r.connect(); err != nil {
		return err
	}
	_, err := r.main.client.Do("DEBUG", "CLOCK", strconv.FormatInt(r.time, 10))
	return errors.Join(err, r.runJobs(r.time))
}
