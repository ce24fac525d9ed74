package scripting

// SCRIPT COVERAGE, an extension.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// maxCoveredBytes bounds coveredScripts, because an application may put data into the text of its scripts.
const maxCoveredBytes = 64 << 20

// coveredScripts keeps the coverage of scripts through SCRIPT FLUSH and eviction: test suites often flush between tests.
type coveredScripts struct {
	bySHA map[string]*script
	bytes int
}

// add covers a script that enters the cache by statement. If it was there before, it gets its previous code back, with the marks.
func (c *coveredScripts) add(s *script) {
	if c == nil || s.proto == nil {
		return
	}
	if old := c.bySHA[s.sha]; old != nil {
		s.proto = old.proto
		return
	}
	byStatement(s.proto, s.source)
	s.proto.Cover()
	if c.bytes < maxCoveredBytes {
		c.bySHA[s.sha] = s
		c.bytes += int(s.size()) + s.proto.Size()
	}
}

// probedSources are the sources whose branches are recorded. They keep each compilation, because a script may be evicted, and a library
// is compiled again with those that it requires.
type probedSources struct {
	byBody map[string][]*lua.Proto
	bytes  int
}

const errProbedFull command.Error = "ERR the sources for branch coverage take over 64 MB: use SCRIPT COVERAGE BRANCHES OFF"

func (s *probedSources) has(body string) bool {
	_, ok := s.byBody[body]
	return ok && s.bytes < maxCoveredBytes
}

// add takes a compilation of a body that s had. Another client may have switched coverage off meanwhile.
func (s *probedSources) add(body string, p *lua.Proto) {
	if s.has(body) {
		p.MarkProbes()
		s.byBody[body], s.bytes = append(s.byBody[body], p), s.bytes+p.Size()
	}
}

// report replies the offsets in a source at which code has begun to run. The first call for a source starts the recording.
func (s *probedSources) report(out command.Reply, source string) error {
	_, body, _ := splitShebang(source)
	compiled, known := s.byBody[body]
	if !known {
		if s.bytes+len(source) >= maxCoveredBytes {
			return errProbedFull
		}
		if s.byBody == nil {
			s.byBody = map[string][]*lua.Proto{}
		}
		const entryBytes = 64
		s.byBody[body], s.bytes = nil, s.bytes+len(source)+entryBytes
	}
	var offsets []int
	for _, p := range compiled {
		offsets = p.AppendReached(offsets)
	}
	slices.Sort(offsets)
	offsets = slices.Compact(offsets)
	out.Array(len(offsets))
	for _, offset := range offsets {
		out.Int(int64(len(source) - len(body) + offset))
	}
	return nil
}

// scriptCoverage switches coverage on or off for code that is loaded from now on, or replies for each library and script, by
// its name or SHA1, which lines have run and which have not.
//
// STATEMENTS is ON, but counts one-line scripts in the rows of their listings. The report then also has each script's source, and
// the scripts that have left the cache. BRANCHES concerns one source, which then has no line coverage.
//
// SCRIPT COVERAGE ON | STATEMENTS | OFF | REPORT | BRANCHES <source | OFF>
func (r *Runtime) scriptCoverage(c *command.Ctx) error {
	switch {
	case len(c.Args) == 4 && c.Is(2, "branches") && c.Is(3, "off"):
		r.probed = probedSources{}
	case len(c.Args) == 4 && c.Is(2, "branches"):
		return r.probed.report(c.Reply, string(c.Args[3]))
	case len(c.Args) > 3:
		return command.ErrSyntax
	case c.Is(2, "on"):
		r.covering, r.covered = true, nil
	case c.Is(2, "statements"):
		r.covering, r.covered = true, cmp.Or(r.covered, &coveredScripts{bySHA: map[string]*script{}})
	case c.Is(2, "off"):
		r.covering, r.covered = false, nil
	case c.Is(2, "report"):
		r.reportCoverage(c)
		return nil
	default:
		return command.ErrSyntax
	}
	c.Reply.Status("OK")
	return nil
}

func (r *Runtime) reportCoverage(c *command.Ctx) {
	scripts := maps.Clone(r.scripts.bySHA)
	if r.covered != nil {
		maps.Copy(scripts, r.covered.bySHA)
	}
	withSource := r.covered != nil && allowShow(c) == nil
	c.Reply.Array(len(r.libs.byName) + len(scripts))
	for _, lib := range r.libs.all() {
		c.Reply.Map(3)
		replyCoverage(c.Reply, lib.name, lib.proto)
	}
	for _, sha := range slices.Sorted(maps.Keys(scripts)) {
		s := scripts[sha]
		if withSource && r.seesSource(c, s) {
			c.Reply.Map(4)
			c.Reply.BulkString("source")
			c.Reply.BulkString(s.source)
		} else {
			c.Reply.Map(3)
		}
		replyCoverage(c.Reply, sha, s.proto)
	}
}

// replyCoverage replies 3 fields: a name, the lines that have run, and those that have not.
// A line on which another function begins has run only if that function has, too.
func replyCoverage(out command.Reply, name string, p *lua.Proto) {
	lines := map[int]bool{}
	if p != nil { // a library that was set aside has none
		for line, ran := range p.Covered {
			before, known := lines[line]
			lines[line] = ran && (before || !known)
		}
	}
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
