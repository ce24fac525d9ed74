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
// It measures some of the runs: so many that they make the others wait little. A measured run stops before every instruction, which
// counts the lines. After measureMost it runs at full speed, and is only looked at now and then.
//
// A stop takes some fifty times as long as a plain instruction (lua.Step), so the clock cannot time those. They count as plainNanos, and
// what the clock shows for them is the cost of a stop, which is subtracted from the time of all others.
type profile struct {
	runs, measured uint64
	uncounted      int64 // ns that measured runs took after measureMost, when their lines were no longer counted
	lines          map[int]*lineProfile
	after          int64 // when the next run may be measured, ns
	cold           []int // the lines of loops that may yet be compiled
	skip           bool  // the next run is left to the compiler

	stops, stopNanos int64 // around plain instructions
	idle, endsAt     int64 // ns without a REPORT after which the profile ends, and when that is; 0: never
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
	profileSlice = 499       // steps between two looks at a long run; a prime, so that they do not always find a loop at the same step
	plainNanos   = 1
	plainSteps   = 2    // a plain instruction that takes more has done real work, such as comparing long strings
	stopMost     = 2000 // ns; a longer stop was interrupted
)

func newProfile(idle, now int64) *profile {
	return &profile{lines: map[int]*lineProfile{}, idle: idle, endsAt: now + idle}
}

// on reports whether the profile, which may be nil, still measures.
func (p *profile) on(now int64) bool { return p != nil && (p.idle == 0 || now < p.endsAt) }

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
	*profile            // nil: none
	row      func() int // the line that the run has reached
	at       int        // the line that has been running
	plain    bool       // so is its instruction
	since    int64      // ns
	cutAt    int64      // when the counting of lines ended, ns; 0: it has not
	code     *lua.Proto
}

// measure begins to measure the run if it is due.
func (p *profile) measure(now int64) measurement {
	if p.runs++; now < p.after || p.skip || !p.on(now) {
		p.skip = false
		return measurement{}
	}
	p.measured++
	return measurement{profile: p, since: now}
}

// pass adds the time since the last pass to the line that has been running.
func (m *measurement) pass(now int64) {
	took := now - m.since
	m.since = now
	switch {
	case m.at == 0:
		return
	case m.cutAt != 0:
	case m.plain:
		if took < stopMost {
			m.stops, m.stopNanos = m.stops+1, m.stopNanos+took
		}
		took = plainNanos
	default:
		took = max(plainNanos, took-m.stopNanos/max(1, m.stops))
	}
	m.line(m.at).nanos += took
}

// sample adds the time since the last look to the line that the run has reached, once it no longer stops at every instruction.
func (m *measurement) sample(now int64) {
	if m.cutAt != 0 {
		m.at = m.row()
		m.pass(now)
	}
}

// measureLines makes the machine tell every instruction of p.
func (vm *interpreter) measureLines(p *lua.Proto) {
	u, counted, steps := &vm.run, 0, int64(0)
	m := &u.measured
	m.code = p
	m.row = vm.state.HookSteps(p, func(step lua.Step) {
		now, before := vm.opt.Env.Nanotime(), steps
		steps = vm.state.Steps()
		m.plain = m.plain && steps-before <= plainSteps
		m.pass(now)
		m.at, m.plain = step.Row, step.Plain
		if !step.NewLine {
			return
		}
		m.line(m.at).runs++
		if counted++; counted >= measureLeast && now-u.began > measureMost {
			vm.state.UnhookLines()
			m.cutAt = vm.opt.Env.Nanotime()
			m.since = m.cutAt
		}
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
	m.pass(now)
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

// profileCall counts a command, which began at the time before, for the line that called it.
func (vm *interpreter) profileCall(spec *command.Spec, before int64) {
	m, now := &vm.run.measured, vm.opt.Env.Nanotime()
	if m.sample(now); m.at == 0 {
		return
	}
	l := m.line(m.at)
	l.calls++
	l.callNanos += now - before
	l.commands[spec.FullName()]++
}

// scriptProfile switches the profile of a script, function or command of a library on or off, or replies it.
//
// STATEMENTS is ON, but counts a one-line script in the rows of its listing. It replies the listing, or null for a function.
// With IDLE, the profile ends when there has been no REPORT for so long.
//
// SCRIPT PROFILE name ON [IDLE seconds] | STATEMENTS | OFF | REPORT
func (r *Runtime) scriptProfile(c *command.Ctx) error {
	idle, err := profileIdle(c)
	if err != nil {
		return err
	}
	now := r.opt.Env.Nanotime()
	var slot **profile
	var code *lua.Proto
	var callback lua.Value // nil for a script
	s := r.scriptCalled(c.Args[2])
	if s != nil {
		slot, code = &s.profile, s.proto
	} else if f := r.loader.measured(c.Args[2]); f != nil {
		slot, code, callback, err = &f.profile, f.lib.proto, f.callback, r.checkInspection(c, f)
	} else if cmd := r.loader.customCommand(c.Args[2]); cmd != nil {
		slot, code, callback, err = &cmd.profile, cmd.lib.proto, cmd.callback, r.checkInspection(c, &cmd.function)
	} else {
		return errNoCode
	}
	switch {
	case err != nil:
		return err
	case c.Is(3, "on"):
		*slot = newProfile(idle, now)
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
		*slot = newProfile(0, now)
		return nil
	case c.Is(3, "off"):
		*slot = nil
	case c.Is(3, "report"):
		if !(*slot).on(now) {
			*slot = nil
			return command.Error("ERR Profiling of this script is off")
		}
		(*slot).endsAt = now + (*slot).idle
		(*slot).reply(c.Reply, r.state, code, callback)
		return nil
	default:
		return command.ErrSyntax
	}
	c.Reply.Status("OK")
	return nil
}

const errProfileIdle command.Error = "ERR IDLE must be between 1 and 86400 seconds"

// profileIdle returns the option IDLE in ns, or 0.
func profileIdle(c *command.Ctx) (int64, error) {
	if len(c.Args) == 4 {
		return 0, nil
	}
	if len(c.Args) != 6 || !c.Is(3, "on") || !c.Is(4, "idle") {
		return 0, command.ErrSyntax
	}
	seconds, err := c.Int(5)
	if err == nil && (seconds < 1 || seconds > 86400) {
		err = errProfileIdle
	}
	return seconds * 1e9, err
}

func (p *profile) reply(out command.Reply, s *lua.State, code *lua.Proto, callback lua.Value) {
	out.Map(6)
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
		out.Double(float64(min(l.callNanos, l.nanos)) / 1000)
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
	out.BulkString("callback")
	if code == nil {
		replyVerdict(out, lua.Verdict{Reason: lua.NotHot})
	} else {
		replyVerdict(out, s.Callback(code, callback))
	}
}
