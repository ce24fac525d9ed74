package scripting

// SCRIPT COVERAGE, an extension.

import (
	"maps"
	"slices"

	"github.com/evald/evald/command"
	"github.com/evald/evald/scripting/lua"
)

// scriptCoverage switches coverage on or off for code that is loaded from now on, or replies for each library and script, by
// its name or SHA1, which lines have run and which have not.
//
// SCRIPT COVERAGE ON | OFF | REPORT
func (r *Runtime) scriptCoverage(c *command.Ctx) error {
	switch {
	case c.Is(2, "on"):
		r.covering = true
	case c.Is(2, "off"):
		r.covering = false
	case c.Is(2, "report"):
		c.Reply.Array(len(r.libs.byName) + len(r.scripts.bySHA))
		for _, lib := range r.libs.all() {
			replyCoverage(c.Reply, lib.name, lib.proto)
		}
		for _, sha := range slices.Sorted(maps.Keys(r.scripts.bySHA)) {
			replyCoverage(c.Reply, sha, r.scripts.bySHA[sha].proto)
		}
		return nil
	default:
		return command.ErrSyntax
	}
	c.Reply.Status("OK")
	return nil
}

// replyCoverage replies a name, the lines that have run, and those that have not. A line on which another function begins has
// run only if that function has, too.
func replyCoverage(out command.Reply, name string, p *lua.Proto) {
	lines := map[int]bool{}
	if p != nil { // a library that was set aside has none
		for line, ran := range p.Covered {
			before, known := lines[line]
			lines[line] = ran && (before || !known)
		}
	}
	out.Map(3)
	out.BulkString("name")
	out.BulkString(name)
	for _, kind := range []struct {
		name string
		ran  bool
	}{{"ran", true}, {"missed", false}} {
		var list []int
		for _, line := range slices.Sorted(maps.Keys(lines)) {
			if lines[line] == kind.ran {
				list = append(list, line)
			}
		}
		out.BulkString(kind.name)
		out.Array(len(list))
		for _, line := range list {
			out.Int(int64(line))
		}
	}
}
