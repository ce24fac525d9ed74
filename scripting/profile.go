package scripting

// SCRIPT PROFILE, an extension.

import (
	"maps"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// profile has the time and calls of each line of a script or function. SCRIPT PROFILE switches it on and off.
//
// It measures some of the runs: so many that they make the others wait little. A measured run stops before every line, as
// it does for a debugger. After measureMost it is only looked at now and then.
type profile struct {
	runs, measured uint64
	uncounted      int64 // ns that measured runs took after measureMost, when their lines were no longer counted
	lines          map[int]*lineProfile
	after          int64 // when the next run may be measured, ns
	cold           []int // the lines of loops that may yet be compiled
	skip           bool  // the next run is left to the compiler
}

// lineProfile is one line of the source.
type lineProfile struct {
	runs      uint64 // how often it began
	nanos     int64
	calls     uint64 // redis.call and redis.pcall
	callNanos int64  // of nanos, the time in them
	commands  map[string]uint64
}

const (
	measureMost  = 1_000_000 // ns of a run
	measureLeast = 16        // lines are counted in any case, because a busy machine can take that time away from a run
	measureRest  = 10        // times as long as a run took, the next ones are not measured
	profileSlice = 100       // steps between two looks at a long run
)

func newProfile() *profile { return &profile{lines: map[int]*lineProfile{}} }

func (p *profile) line(n int) *lineProfile {
	l := p.lines[n]
	if l == nil {
		l = &lineProfile{commands: map[string]uint64{}}
		p.lines[n] = l
	}
	return l
}

// measurement is the run that a profile measures.
type measurement struct {
	*profile       // nil: none
	at       int   // the line that is running
	since    int64 // ns
	cutAt    int64 // when the counting of lines ended, ns; 0: it has not
	code     *lua.Proto
}

// measure begins to measure the run if it is due.
func (p *profile) measure(now int64) measurement {
	if p.runs++; now < p.after || p.skip {
		p.skip = false
		return measurement{}
	}
	p.measured++
	return measurement{profile: p, since: now}
}

// pass adds the time since the last pass to the line that has been running, and goes on with another one.
func (m *measurement) pass(line int, now int64) {
	if m.at > 0 {
		m.line(m.at).nanos += now - m.since
	}
	m.at, m.since = line, now
}

// measureLines makes the machine tell every new line of p.
func (vm *interpreter) measureLines(p *lua.Proto) {
	u := &vm.run
	u.measured.code = p
	counted := 0
	vm.state.HookLines(p, func(c *lua.Call) int {
		now := vm.opt.Env.Nanotime()
		u.measured.pass(vm.state.CurrentRow(), now)
		u.measured.line(u.measured.at).runs++
		if counted++; counted >= measureLeast && now-u.began > measureMost {
			u.measured.cutAt = now
			vm.state.UnhookLines()
			u.slice = profileSlice
			vm.state.SetSlice(profileSlice)
		}
		return 0
	})
}

// endMeasurement is called at the end of every run.
func (vm *interpreter) endMeasurement() {
	m := &vm.run.measured
	if m.profile == nil {
		return
	}
	now := vm.opt.Env.Nanotime()
	vm.state.UnhookLines()
	m.pass(0, now)
	if m.cutAt != 0 {
		m.uncounted += now - m.cutAt
	}
	m.after = now + measureRest*(now-vm.run.began)
	if m.code != nil {
		m.findColdLoops(vm.state, m.code)
		m.skip = m.hidesLoops()
	}
	*m = measurement{}
}

// profileCall counts a command, which began at the time before, for the line that called it. No hook tells that a function
// has returned into the middle of that line.
func (vm *interpreter) profileCall(spec *command.Spec, before int64) {
	m, now := &vm.run.measured, vm.opt.Env.Nanotime()
	m.at = vm.state.CurrentRow()
	m.pass(m.at, now)
	l := m.line(m.at)
	l.calls++
	l.callNanos += now - before
	l.commands[spec.FullName()]++
}

// scriptProfile switches the profile of a script, function or command of a library on or off, or replies it.
//
// STATEMENTS is ON, but counts a one-line script in the rows of its listing. It replies the listing, or null for a function.
//
// SCRIPT PROFILE name ON | STATEMENTS | OFF | REPORT
func (r *Runtime) scriptProfile(c *command.Ctx) error {
	var slot **profile
	var code *lua.Proto
	var err error
	s := r.scriptCalled(c.Args[2])
	if s != nil {
		slot, code = &s.profile, s.proto
	} else if f := r.loader.measured(c.Args[2]); f != nil {
		slot, code, err = &f.profile, f.lib.proto, r.checkInspection(c, f)
	} else if cmd := r.loader.customCommand(c.Args[2]); cmd != nil {
		slot, code, err = &cmd.profile, cmd.lib.proto, r.checkInspection(c, &cmd.function)
	} else {
		return errNoCode
	}
	switch {
	case err != nil:
		return err
	case c.Is(3, "on"):
		*slot = newProfile()
		if code != nil {
			code.SetListing(code)
		}
	case c.Is(3, "statements"):
		if s == nil {
			c.Reply.Nil()
		} else if err := allowShow(c); err != nil {
			return err
		} else if r.seesSource(c, s) {
			c.Reply.BulkString(byStatement(code, s.source))
		} else {
			return errHiddenScript
		}
		*slot = newProfile()
		return nil
	case c.Is(3, "off"):
		*slot = nil
	case c.Is(3, "report"):
		if *slot == nil {
			return command.Error("ERR Profiling of this script is off")
		}
		(*slot).reply(c.Reply, r.state, code)
		return nil
	default:
		return command.ErrSyntax
	}
	c.Reply.Status("OK")
	return nil
}

func (p *profile) reply(out command.Reply, s *lua.State, code *lua.Proto) {
	out.Map(5)
	out.BulkString("runs")
	out.Int(int64(p.runs))
	out.BulkString("measured")
	out.Int(int64(p.measured))
	out.BulkString("lines")
	out.Array(len(p.lines))
	for _, n := range slices.Sorted(maps.Keys(p.lines)) {
		l := p.lines[n]
		out.Map(6)
		out.BulkString("line")
		out.Int(int64(n))
		out.BulkString("runs")
		out.Int(int64(l.runs))
		out.BulkString("usec")
		out.Double(float64(l.nanos) / 1000)
		out.BulkString("calls")
		out.Int(int64(l.calls))
		out.BulkString("call_usec")
		out.Double(float64(l.callNanos) / 1000)
		out.BulkString("commands")
		out.Map(len(l.commands))
		for _, name := range slices.Sorted(maps.Keys(l.commands)) {
			out.BulkString(name)
			out.Int(int64(l.commands[name]))
		}
	}
	out.BulkString("loops")
	p.replyLoops(out, s, code)
	out.BulkString("uncounted_usec")
	out.Int(p.uncounted / 1000)
}
