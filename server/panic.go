package server

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server/internal/output"
)

// A bug in a command must not stop the server. Its panic is caught where the command's unit began. The unit
// is undone, the client gets an error with a number, and the log has the number with the stack. If the undo
// fails, the process stops. The store still has everything that was acknowledged.
//
// Panics of the loop itself and of other goroutines are not caught. They stop the process.

// crash is the panic of DEBUG PANIC, which must stop the process.
type crash string

// contain takes what recover returns after a command of a client, or a unit of the loop itself. If that is
// a panic, it undoes the open unit and replies an error.
//
// The command runs in x, and its reply begins at from. db is the database of client c before the
// command, and units is the number of units that had finished. c and x are nil for a unit of the loop itself.
func (s *Server) contain(p any, c *conn, x *command.Ctx, db *engine.DB, from output.Mark, units uint64) {
	if p == nil {
		return
	}
	if _, ok := p.(crash); ok || s.commits.committing {
		panic(p)
	}
	if conflict, ok := p.(engine.Conflict); ok && (s.busy.depth > 0 || s.ks.InUnit() || s.running.units == units) {
		s.conflicts(c, x, db, from, conflict)
		if conflict.Slow && c != nil && c.wait.postponed() {
			c.wait.slow = true
		}
		return
	}
	number := s.defects.note(s, x, p)
	s.env.Mark, s.running.exec = 0, execution{}
	var saw uint64
	switch {
	case s.busy.depth > 0: // a command beside a busy script, whose unit goes on
	case s.ks.InUnit():
		var err error
		apart := s.ks.UnitWasSuspended()
		if saw, err = s.ks.Abort(); err != nil {
			panic(fmt.Sprintf("internal error %d could not be rolled back: %v", number, err))
		}
		if apart {
			s.scriptEnded()
		}
		s.scripts.Abort()
		s.pushes.drop(0)
		from = s.running.replyAt
	case s.running.units != units: // the unit has ended and its reply stands: only work for other clients was left
		s.pushes.drop(0)
		s.waits.serving = false
		return
	}
	if c != nil {
		c.DB = db
		s.failInternally(c, x, from, number, saw)
	}
}

// ownUnit runs f as a unit of the loop itself. If f panics, the unit is undone and ownUnit returns false.
func (s *Server) ownUnit(f func()) (ok bool) {
	units, outer := s.running.units, s.running.own
	defer func() {
		s.running.own = outer
		s.contain(recover(), nil, nil, nil, output.Mark{}, units)
	}()
	s.running.own, s.running.conflict = otherUnit, nil
	s.ks.Begin(true)
	f()
	if s.ks.Watched {
		_ = s.triggers.Fire(0, trigger.RemovalsOnly)
	}
	if s.running.own == conversionUnit && s.store != nil && s.ks.UnitIsBulk() {
		s.prepareRows(nil)
	}
	s.running.own = outer // blocked clients may run now
	s.endUnit(nil, output.Mark{})
	return true
}

// An ownKind says what a unit of the loop does. A function that ownUnit runs may set it.
type ownKind uint8

const (
	clientUnit ownKind = iota // none is running
	otherUnit
	jobUnit
	wakeUnit
	conversionUnit
)

// containParser is deferred around the parsing of commands. If the parser panics, it ends the connection:
// nobody knows where the next command begins.
func (s *Server) containParser(c *conn) {
	if !s.running.parsing {
		return
	}
	p := recover()
	s.running.parsing = false
	s.ctx.Spec, s.ctx.Args = nil, nil
	number := s.defects.note(s, &s.ctx, p)
	s.stats.CountError("ERR")
	c.out.Writer().Error(fmt.Sprintf(textInternal, number))
	s.clients.wrote(c)
	c.flags |= closeAfter
}

// textInternal is the reply to a command that has panicked.
const textInternal = "ERR internal error %d"

// failInternally replies an error to the client whose command has panicked, and ends what the command had begun.
func (s *Server) failInternally(c *conn, x *command.Ctx, from output.Mark, number int, saw uint64) {
	spec := x.Spec
	if x == &s.ctx && spec != nil {
		spec = c.last // the client's command, and not one of its transaction
	}
	c.out.TakeBack(from)
	if c.wait.block != nil {
		s.waits.unblock(c)
	}
	from = c.out.Mark()
	s.reject(c, spec, fmt.Sprintf(textInternal, number))
	s.gate.hold(c, from, saw)
	s.clients.wrote(c)
	if spec != nil && (spec.Group == command.GroupConnection || spec.Group == command.GroupPubSub || spec == s.specs.multi ||
		spec == s.specs.watch) {
		// Undo restores the data, but not the connection. Its state may not be the one that the client expects.
		c.flags |= closeAfter
	}
}

// defects are the places in the program that have panicked. Each keeps its number. So a client that repeats
// the command a million times does not fill the log.
type defects struct {
	panics uint64 // all that were caught
	known  map[defect]*sighting
}

// defect is one command that panics at one place.
type defect struct {
	spec  *command.Spec
	place uintptr
}

type sighting struct {
	number int
	logged int64  // uptime
	panics uint64 // since then
}

// maxDefects is how many defects are told apart by their command too. Function libraries can bring any
// number of commands.
const maxDefects = 1000

// repeatLogged is the least time, in ms, between two log lines about the same defect.
const repeatLogged = 10_000

// note logs a panic and returns its number.
func (d *defects) note(s *Server, x *command.Ctx, p any) int {
	d.panics++
	if d.known == nil {
		d.known = map[defect]*sighting{}
	}
	key := defect{place: panicPlace()}
	if x != nil && len(d.known) < maxDefects {
		key.spec = x.Spec
	}
	seen := d.known[key]
	if seen == nil {
		seen = &sighting{number: len(d.known) + 1, logged: s.clock.Uptime}
		d.known[key] = seen
		s.opts.Log.Error(fmt.Sprintf("internal error %d", seen.number), "in", callShape(x),
			"panic", fmt.Sprintf("%.500s", fmt.Sprint(p)), "stack", string(debug.Stack()))
		return seen.number
	}
	if seen.panics++; s.clock.Uptime-seen.logged >= repeatLogged {
		s.opts.Log.Error(fmt.Sprintf("internal error %d again", seen.number), "times", seen.panics,
			"seconds", (s.clock.Uptime-seen.logged)/1000, "last_in", callShape(x))
		seen.logged, seen.panics = s.clock.Uptime, 0
	}
	return seen.number
}

// panicPlace returns the program counter at which the present panic began.
func panicPlace() (place uintptr) {
	var pcs [64]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(1, pcs[:])])
	began := false
	for {
		f, more := frames.Next()
		switch {
		case f.Function == "runtime.gopanic":
			began, place = true, 0 // the outermost is the first panic
		case began && place == 0 && !strings.HasPrefix(f.Function, "runtime."):
			place = f.PC
		}
		if !more {
			return place
		}
	}
}

// shapeArgs is how many arguments callShape lists one by one.
const shapeArgs = 16

// callShape returns a command's name and the sizes of its arguments. It leaves the arguments out: clients'
// data does not belong in the log.
func callShape(x *command.Ctx) string {
	if x == nil {
		return "a background task"
	}
	if x.Spec == nil {
		return "the parsing of a command"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s, arguments of", strings.ToUpper(x.Spec.FullName()))
	for _, a := range x.Args[1:min(len(x.Args), 1+shapeArgs)] {
		fmt.Fprintf(&b, " %d", len(a))
	}
	if len(x.Args) > 1+shapeArgs {
		fmt.Fprintf(&b, " ... (%d in all)", len(x.Args)-1)
	}
	return b.String() + " bytes"
}
