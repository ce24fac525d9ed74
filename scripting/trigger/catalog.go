package trigger

// The catalog: which registrations exist, who owns them and which are paused. It is stored apart from the libraries, so
// it is known even if a library no longer loads.

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
)

// rowPrefix begins the row of a library that has an owner. Its name follows, and the value is a libraryRow in JSON.
const rowPrefix = namedrow.Trigger

// libraryRow is replaced, never modified.
type libraryRow struct {
	Owner   []byte     `json:"owner"` // empty: its code waits for one
	Entries []entryRow `json:"registrations"`

	// Since store format 9.
	Functions bool `json:"functions,omitempty"` // it has functions with the flag run-as-owner
	Granted   bool `json:"granted,omitempty"`   // they may run: see owner.go

	// Since 0.9.0. Without it, the owner default may stem from a replication link that did not carry the real one.
	Named bool `json:"named,omitempty"`

	owner string // Owner, for calls that must not allocate
}

type entryRow struct {
	Kind   Kind   `json:"kind"`
	Name   string `json:"name"`
	DB     int    `json:"db"`
	Prefix []byte `json:"prefix,omitempty"`
	Paused bool   `json:"paused,omitempty"`
}

// catalog is the engine.RowSource of these rows.
type catalog struct {
	rows  map[string]*libraryRow
	stale bool // rows or libraries have changed since the last Refresh
}

func (c *catalog) Row(name []byte) ([]byte, bool) {
	row := c.rows[string(name[1:])]
	b, _ := json.Marshal(row)
	return b, row != nil
}

func (c *catalog) LoadRow(name, value []byte) error {
	row := new(libraryRow)
	if err := json.Unmarshal(value, row); err != nil {
		return fmt.Errorf("registrations of a library: %w", err)
	}
	c.set(string(name[1:]), row)
	return nil
}

func (c *catalog) SetRow(name, value []byte) { _ = c.LoadRow(name, value) }
func (c *catalog) DropRow(name []byte)       { c.set(string(name[1:]), nil) }

func (c *catalog) set(library string, row *libraryRow) {
	c.rows[library], c.stale = row, true
	if row == nil {
		delete(c.rows, library)
	} else {
		row.owner = string(row.Owner)
	}
}

// RowNames returns the names of all rows.
func (c *catalog) RowNames() (names []string) {
	for library := range c.rows {
		names = append(names, string(rowPrefix)+library)
	}
	return names
}

// store changes a row as part of the running unit.
func (d *Dispatcher) store(library string, row *libraryRow) {
	old := d.catalog.rows[library]
	d.ks.TouchRow(append([]byte{rowPrefix}, library...), func() { d.catalog.set(library, old) })
	d.catalog.set(library, row)
}

// Deploy is called when the running unit has loaded, reloaded or removed these libraries. loaded are those that the user has
// brought as their own: see owner.go. After an error the caller must restore them. It can raise engine.Conflict.
func (d *Dispatcher) Deploy(libraries, loaded []string) error {
	waiting := slices.DeleteFunc(d.code.Waiting(libraries), func(name string) bool {
		return d.catalog.rows[name] == nil || !d.catalog.rows[name].Functions
	})
	waking := slices.DeleteFunc(slices.Clone(libraries), func(name string) bool {
		return d.guarded(name) || d.catalog.rows[name] == nil && !d.code.Wakes(name)
	})
	libraries = slices.DeleteFunc(libraries, func(name string) bool { return !d.guarded(name) })
	if len(libraries)+len(waiting)+len(waking) == 0 {
		return nil
	}
	by := d.host.Deployer()
	for _, library := range slices.Concat(libraries, waiting) {
		if err := d.mayChange(by, library); err != nil {
			return err
		}
	}
	d.ks.RunAlone()
	taken, paused := map[string]string{}, map[string]bool{}
	for library, row := range d.catalog.rows {
		for _, e := range row.Entries {
			paused[e.Name] = e.Paused
			if !slices.Contains(libraries, library) {
				taken[e.Name] = library
			}
		}
	}
	rows := make([]*libraryRow, len(libraries))
	for i, library := range libraries {
		old, claimed := d.catalog.rows[library], slices.Contains(loaded, library)
		if old == nil || !old.Granted && len(old.Entries) == 0 {
			old = &libraryRow{}
		}
		row := &libraryRow{Owner: old.Owner, Named: old.Named}
		if len(row.Owner) == 0 && claimed {
			row.Owner, row.Named = []byte(by.User), true
		}
		if d.code.Wakes(library) {
			rows[i] = row
		}
		if d.code.RunsAsOwner(library) {
			row.Functions, row.Granted, rows[i] = true, old.Granted || claimed, row
		}
		for _, r := range d.code.Registrations(library) {
			switch {
			case taken[r.Name] != "":
				return r.Refusal("the name " + r.Name + " is taken by library '" + taken[r.Name] + "'")
			case r.DB >= d.ks.Databases():
				return r.Refusal("db is out of range")
			}
			row.Entries = append(row.Entries, entryRow{r.Kind, r.Name, r.DB, []byte(r.Prefix), paused[r.Name]})
			rows[i] = row
		}
	}
	for i, library := range libraries {
		d.store(library, rows[i])
	}
	for _, library := range waking {
		d.store(library, d.wakingRow(by, library, slices.Contains(loaded, library)))
	}
	return nil
}

// Refusal returns the error with which the registration's library is refused.
func (r *Registration) Refusal(why string) error {
	return command.Error(fmt.Sprintf("ERR Error registering functions: ERR user_function:%d: redis.register_%s: %s",
		r.Line, r.Kind, why))
}

// Uses reports whether a database has registrations, or timers or dead letters that remember its keys.
func (d *Dispatcher) Uses(db int) bool {
	return slices.ContainsFunc(d.all, func(b *binding) bool { return b.DB == db }) ||
		slices.ContainsFunc(d.ks.Queues(), func(q *engine.Queue) bool { return q.DB == db && inUse(q) && d.byName[q.Name] != nil })
}

// A binding is a registration that is in effect. Call is nil if its library is quarantined.
type binding struct {
	Registration
	*counters
	library, owner string
	paused         bool
}

// counters are kept by name, on this node since its start.
type counters struct {
	calls, errors, missed, lost int64
	lastError                   string
}

// Invalidate makes the next Refresh bind all registrations again.
func (d *Dispatcher) Invalidate() { d.catalog.stale = true }

// LibraryChanged announces that a library was loaded or removed. One without a row has nothing to bind.
func (d *Dispatcher) LibraryChanged(library string) {
	if d.catalog.rows[library] != nil {
		d.Invalidate()
	}
}

// Refresh puts changes of the catalog and the libraries into effect. It is called between units.
func (d *Dispatcher) Refresh() {
	if d.catalog.stale {
		d.bind()
	}
	d.prefixes, d.ungrouped = d.newest, nil
}

func (d *Dispatcher) bind() {
	old := d.byName
	d.catalog.stale, d.byName, d.all = false, map[string]*binding{}, nil
	for library, row := range d.catalog.rows {
		loaded := map[string]*Registration{}
		for _, r := range d.code.Registrations(library) {
			loaded[r.Name] = r
		}
		for _, e := range row.Entries {
			if e.DB < 0 || e.DB >= d.ks.Databases() {
				continue
			}
			// The jobs of a quarantined timer wait in every database that it may have served.
			b := &binding{Registration: Registration{Kind: e.Kind, Name: e.Name, DB: e.DB, Prefix: string(e.Prefix),
				AnyDB: e.Kind == Timer && e.DB == 0},
				counters: new(counters), library: library, owner: string(row.Owner), paused: e.Paused}
			if r := loaded[e.Name]; r != nil && r.Kind == e.Kind && r.DB == e.DB {
				b.Registration = *r
			}
			if before := old[e.Name]; before != nil {
				b.counters = before.counters
			}
			d.byName[e.Name], d.all = b, append(d.all, b)
		}
	}
	slices.SortFunc(d.all, byName)
	tree := newPrefixTree(d.ks.Databases(), d.all)
	d.newest, d.prefixes, d.ks.Watched = &tree, &tree, len(tree.groups) > 1
	d.lanes, d.queuesSeen, d.cronsStale = nil, 0, len(d.all)+len(d.ks.Queues()) > 0
}

func byName(a, b *binding) int { return strings.Compare(a.Name, b.Name) }

// prefixTree is a radix tree that finds the triggers and consumers of a key.
type prefixTree struct {
	roots  []prefixNode // by database
	groups [][]*binding // sorted by name; the first is empty
}

type prefixNode struct {
	label    string // what all prefixes below have in common, after the parent's label
	group    int    // of the keys that get here
	firsts   []byte // of the children's labels
	children []prefixNode
}

func newPrefixTree(databases int, all []*binding) prefixTree {
	t := prefixTree{roots: make([]prefixNode, databases), groups: [][]*binding{nil}}
	for db := range t.roots {
		list := slices.DeleteFunc(slices.Clone(all), func(b *binding) bool {
			return b.DB != db || b.Kind != Trigger && b.Kind != Consumer
		})
		if len(list) > 0 {
			slices.SortFunc(list, func(a, b *binding) int { return strings.Compare(a.Prefix, b.Prefix) })
			t.roots[db] = t.build(list, 0, 0)
		}
	}
	return t
}

// build returns the node of sorted prefixes that agree in their first from bytes.
func (t *prefixTree) build(list []*binding, from, group int) prefixNode {
	first, last, to := list[0].Prefix, list[len(list)-1].Prefix, from
	for to < len(first) && first[to] == last[to] {
		to++
	}
	take := func(wanted func(prefix string) bool) (head []*binding) {
		for len(list) > 0 && wanted(list[0].Prefix) {
			head, list = append(head, list[0]), list[1:]
		}
		return head
	}
	n := prefixNode{label: first[from:to], group: group}
	if own := take(func(p string) bool { return len(p) == to }); own != nil {
		own = append(own, t.groups[group]...)
		slices.SortFunc(own, byName)
		n.group, t.groups = len(t.groups), append(t.groups, own)
	}
	for len(list) > 0 {
		c := list[0].Prefix[to]
		child := t.build(take(func(p string) bool { return p[to] == c }), to, n.group)
		n.firsts, n.children = append(n.firsts, c), append(n.children, child)
	}
	return n
}

// match returns the group of a key.
func (t *prefixTree) match(db int, key []byte) (group int) {
	for n := &t.roots[db]; len(key) >= len(n.label); {
		for i := range len(n.label) { // labels are short, and most differ early
			if key[i] != n.label[i] {
				return group
			}
		}
		group, key = n.group, key[len(n.label):]
		if len(key) == 0 {
			break
		}
		i := slices.Index(n.firsts, key[0])
		if i < 0 {
			break
		}
		n = &n.children[i]
	}
	return group
}
