package scripting

// What SCRIPT PROFILE says about compiled loops. It runs on the command loop.

import (
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

const (
	coldLoop     = "it has not run often enough" // the VM's reason; TestProfileOfLoops pins it
	measuredLoop = "every call so far was measured, which keeps the compiler from seeing it"
)

// findColdLoops notes the loops that the compiler has yet to see. That reads all of the code, so it happens at doubling intervals.
func (p *profile) findColdLoops(s *lua.State, code *lua.Proto) {
	if p.measured&(p.measured-1) != 0 {
		return
	}
	p.cold = p.cold[:0]
	for _, l := range s.Loops(code) {
		if l.Reason == coldLoop {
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
	var loops []lua.Loop
	if code != nil {
		loops = s.Loops(code)
	}
	slices.SortStableFunc(loops, func(a, b lua.Loop) int { return a.Line - b.Line })
	out.Array(len(loops))
	for _, l := range loops {
		if l.Reason == coldLoop && p.runs == p.measured && p.lines[l.Line] != nil {
			l.Reason = measuredLoop
		}
		mode := "interpreted"
		if l.Compiled {
			mode = "compiled"
		}
		out.Map(4)
		out.BulkString("line")
		out.Int(int64(l.Line))
		out.BulkString("mode")
		out.BulkString(mode)
		out.BulkString("reason")
		out.BulkString(l.Reason)
		out.BulkString("reason_line")
		out.Int(int64(l.ReasonLine))
	}
}
