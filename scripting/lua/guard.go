package lua

// Whether functions really change what they keep between calls. Adopt only says that they could: most tables at a library's top level
// are constants. The write barrier removes a table's guard at its first write.

import (
	"slices"
	"unsafe"
)

// guards is the State's part.
type guards struct {
	writes  int    // that have removed a guard
	onWrite func() // may be nil
}

func (g *guards) written() {
	g.writes++
	if g.onWrite != nil {
		g.onWrite()
	}
}

// A Guard watches what some functions can reach.
type Guard struct {
	state   *State
	tables  []*Table
	checked int // state.guards.writes when all tables were still guarded
	broken  bool
}

// Guard begins to watch what the roots can reach. It is called like Adopt. If they share tables with guarded functions, those guards must
// be among inherited. onWrite may be nil. It replaces that of earlier calls, and is called before the first write to each table.
func (s *State) Guard(onWrite func(), inherited []*Guard, roots ...Value) *Guard {
	g := &Guard{state: s, checked: s.guards.writes, broken: slices.ContainsFunc(inherited, (*Guard).Broken)}
	s.guards.onWrite = onWrite
	s.reachable(roots, func(p unsafe.Pointer) {
		if (*header)(p).kind != tagTable {
			g.broken = g.broken || changeable(p) // a change of anything else would go unnoticed
		} else if t := (*Table)(p); !t.Readonly() {
			g.tables = append(g.tables, t)
		}
	})
	if g.broken {
		g.tables = nil
	}
	for _, t := range g.tables {
		t.stamp |= guarded
	}
	return g
}

// Broken reports whether something may have changed. A nil Guard watches nothing.
func (g *Guard) Broken() bool {
	if g == nil {
		return false
	}
	if writes := g.state.guards.writes; g.checked != writes && !g.broken {
		g.checked, g.broken = writes, slices.ContainsFunc(g.tables, func(t *Table) bool { return t.stamp&guarded == 0 })
	}
	return g.broken
}
