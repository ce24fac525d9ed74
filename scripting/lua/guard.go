package lua

// Whether functions really change what they keep between calls. Adopt only says that they could: most tables at a library's top level
// are constants. The write barrier removes a table's guard at its first write.
//
// A guarded table has the id of its first Guard, so a write makes only those Guards inspect their tables that share one with it.
// Ids repeat, which at worst causes a needless inspection.

import (
	"maps"
	"slices"
	"unsafe"
)

// guards is the State's part.
type guards struct {
	newest  stamp         // the id of the last Guard
	writes  int           // that have removed a guard
	byID    map[stamp]int // the same for each id
	onWrite func()        // may be nil
}

func (g *guards) written(table *stamp) {
	*table &^= guarded
	g.writes++
	g.byID[*table&guardIDs]++
	if g.onWrite != nil {
		g.onWrite()
	}
}

// A Guard watches what some functions can reach.
type Guard struct {
	state   *State
	tables  []*Table
	ids     []stamp // that they have
	checked int     // state.guards.writes when all tables were still guarded
	own     int     // ownWrites at that time
	broken  bool
}

// Guard begins to watch what the roots can reach. It is called like Adopt. If they share tables with guarded functions, those guards must
// be among inherited. onWrite may be nil. It replaces that of earlier calls, and is called before the first write to each table.
func (s *State) Guard(onWrite func(), inherited []*Guard, roots ...Value) *Guard {
	g := &Guard{state: s, checked: s.guards.writes, broken: slices.ContainsFunc(inherited, (*Guard).Broken)}
	s.guards.onWrite = onWrite
	if g.broken {
		return g
	}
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
	s.guards.newest = (s.guards.newest + stampStep) & guardIDs
	ids := map[stamp]bool{}
	for _, t := range g.tables {
		if t.stamp&guarded == 0 {
			t.stamp.observe(guarded, guardIDs, s.guards.newest)
		}
		ids[t.stamp&guardIDs] = true
	}
	g.ids = slices.Collect(maps.Keys(ids))
	g.own = g.ownWrites()
	return g
}

// ownWrites counts the writes to tables that have one of g's ids.
func (g *Guard) ownWrites() (n int) {
	for _, id := range g.ids {
		n += g.state.guards.byID[id]
	}
	return n
}

// Broken reports whether something may have changed. A nil Guard watches nothing.
func (g *Guard) Broken() bool {
	if g == nil {
		return false
	}
	if g.checked != g.state.guards.writes && !g.broken {
		g.check()
	}
	return g.broken
}

func (g *Guard) check() {
	g.checked = g.state.guards.writes
	if own := g.ownWrites(); own != g.own {
		g.state.visits += int64(len(g.tables))
		g.own, g.broken = own, slices.ContainsFunc(g.tables, func(t *Table) bool { return t.stamp&guarded == 0 })
	}
	if g.broken {
		g.tables = nil // the library may have dropped them
	}
}
