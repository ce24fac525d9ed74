package scripting

// What SCRIPT PROFILE says about compiled loops and callbacks. It runs on the command loop.

import (
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// findColdLoops notes the loops that the compiler has yet to see. That reads all of the code, so it happens at doubling intervals.
func (p *profile) findColdLoops(s *lua.State, code *lua.Proto) {
	if p.measured&(p.measured-1) != 0 {
		return
	}
	p.cold = p.cold[:0]
	for _, l := range s.Loops(code) {
		if l.Reason == lua.NotHot {
			p.cold = append(p.cold, l.Line)
		}
	}
}

// hidesLoops reports whether measured runs have reached a cold loop. They are interpreted, so it would stay cold if all were measured.
func (p *profile) hidesLoops() bool {
	return slices.ContainsFunc(p.cold, func(line int) bool { return p.lines[line] != nil })
}

// replyLoops replies all loops of the script or library. code is nil if it is bundled and has not run yet.
func (p *profile) replyLoops(out command.Reply, s *lua.State, code *lua.Proto) {
	var loops []lua.Verdict
	if code != nil {
		loops = s.Loops(code)
	}
	slices.SortStableFunc(loops, func(a, b lua.Verdict) int { return a.Line - b.Line })
	out.Array(len(loops))
	for _, l := range loops {
		if l.Reason == lua.NotHot && p.runs == p.measured && p.lines[l.Line] != nil {
			l.Reason = lua.OnlyHooked
		}
		replyVerdict(out, l)
	}
}

func replyVerdict(out command.Reply, v lua.Verdict) {
	mode := "interpreted"
	if v.Compiled {
		mode = "compiled"
	}
	out.Map(4)
	out.BulkString("line")
	out.Int(int64(v.Line))
	out.BulkString("mode")
	out.BulkString(mode)
	out.BulkString("reason")
	out.BulkString(v.Reason)
	out.BulkString("reason_line")
	out.Int(int64(v.ReasonLine))
}
