package engine

// Index terms find module values across keys. A value's terms are the keys of its map 0, and a value with terms is always an
// object. The index maps each term to object slots. A slot knows its key and database, so RENAME, MOVE, SWAPDB and their
// undo need not change the index. It is not stored: a load rebuilds it.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/evald/evald/engine/omap"
	"github.com/evald/evald/engine/prefix"
	"github.com/evald/evald/engine/table"
)

const (
	termsMap  = 0
	termBytes = 16 // what a term takes in the index besides its text

	// TermsView is the view of all terms. It shares its bit with a view of the Observer.
	TermsView ViewSet = 1 << 63
)

// termIndex has the key: the term with each zero byte followed by 0xff, two zero bytes, the slot u32.
type termIndex struct {
	keys    omap.Map
	scratch []byte
}

func appendEscaped(dst, term []byte) []byte {
	for _, c := range term {
		if dst = append(dst, c); c == 0 {
			dst = append(dst, 0xff)
		}
	}
	return dst
}

func (x *termIndex) change(term []byte, slot uint32, add bool) {
	x.scratch = binary.BigEndian.AppendUint32(append(appendEscaped(x.scratch[:0], term), 0, 0), slot)
	if add {
		x.keys.Set(x.scratch, nil)
	} else {
		x.keys.Delete(x.scratch)
	}
}

// changeAll indexes the terms of o under a slot, or removes them.
func (x *termIndex) changeAll(o *moduleObject, slot uint32, add bool) {
	o.maps[termsMap].Walk(0, false, func(term, _ []byte) bool {
		x.change(term, slot, add)
		return true
	})
}

// ranks returns the part of the index that matches t.
func (x *termIndex) ranks(t Term) (from, to int) {
	key := appendEscaped(nil, t.Text)
	if !t.Prefix {
		key = append(key, 0, 0)
	}
	from, _ = x.keys.Rank(key)
	if to = x.keys.Len(); len(bytes.TrimRight(key, "\xff")) > 0 {
		to, _ = x.keys.Rank(prefixEnd(nil, key))
	}
	return from, to
}

// addsTerms must precede a change that makes v the value of another key. It can raise Conflict.
func (ks *Keyspace) addsTerms(v object) {
	if o, ok := v.(*moduleObject); ok && o.maps[termsMap] != nil {
		ks.changeViews(TermsView, 0)
	}
}

// SetTerms replaces the value's terms. Each has at most MaxShortMapKey bytes, and must not lie in the value.
func (m *ModuleValue) SetTerms(terms [][]byte) {
	x, keep := m.Map(termsMap), map[string]bool{}
	var added, removed [][]byte
	for _, term := range terms {
		if _, has := x.Get(term); !has && !keep[string(term)] {
			added = append(added, term)
		}
		keep[string(term)] = true
	}
	x.Walk(0, false, func(term, _ []byte) bool {
		if !keep[string(term)] {
			removed = append(removed, bytes.Clone(term))
		}
		return true
	})
	if len(added)+len(removed) == 0 {
		return
	}
	if db := m.v.db; db != nil {
		db.ks.changeViews(TermsView, 0)
	}
	if m.touchKey(); m.o == nil {
		m.promote()
	}
	for _, term := range removed {
		x.change(term, nil, false)
	}
	for _, term := range added {
		x.change(term, nil, true)
	}
}

// Terms calls f for the value's terms in order, until it returns false.
func (m *ModuleValue) Terms(f func(term []byte) bool) {
	m.Map(termsMap).Walk(0, false, func(term, _ []byte) bool { return f(term) })
}

// A Term matches one term, or all that begin with it.
type Term struct {
	Text   []byte
	Prefix bool
}

// A TermQuery matches the values of a type that have at least one term of every group in All, and no term in None.
// Without a group it matches every value that has a term.
type TermQuery struct {
	Type string
	All  [][]Term
	None []Term
}

func hasAnyTerm(terms *table.Table, any []Term) (found bool) {
	for _, t := range any {
		rank, exact := terms.Rank(table.Index{}, t.Text)
		if found = exact; t.Prefix {
			terms.Walk(rank, false, func(term, _ []byte) bool {
				found = bytes.HasPrefix(term, t.Text)
				return false
			})
		}
		if found {
			break
		}
	}
	return found
}

// A termGroup tests values for any of its terms. It walks the shorter of the two lists.
type termGroup struct {
	terms    []Term
	exact    map[string]bool // of terms; nil until a value has fewer
	prefixes prefix.Index[struct{}]
}

func (g *termGroup) matches(terms *table.Table) (found bool) {
	const few = 8
	if len(g.terms) <= max(few, terms.Len()) {
		return hasAnyTerm(terms, g.terms)
	}
	if g.exact == nil {
		g.exact = map[string]bool{}
		for _, t := range g.terms {
			if t.Prefix {
				g.prefixes.Add(string(t.Text), struct{}{})
			} else {
				g.exact[string(t.Text)] = true
			}
		}
	}
	terms.Walk(0, false, func(term, _ []byte) bool {
		for range g.prefixes.Matches(term) {
			found = true
			return false
		}
		found = g.exact[string(term)]
		return !found
	})
	return found
}

// matcher returns the test of a query for one value.
func (q *TermQuery) matcher() func(o *moduleObject) bool {
	none, all := termGroup{terms: q.None}, make([]termGroup, len(q.All))
	for i, terms := range q.All {
		all[i].terms = terms
	}
	return func(o *moduleObject) bool {
		terms := o.maps[termsMap]
		matches := string(o.header.name()) == q.Type && !none.matches(terms)
		for i := 0; matches && i < len(all); i++ {
			matches = all[i].matches(terms)
		}
		return matches
	}
}

// FindByTerms returns the live keys that match, in order, and how many index entries it has visited: those of the group with the
// fewest. The names are valid until the keyspace changes. It checks no permissions, and can raise Conflict.
func (db *DB) FindByTerms(q TermQuery) (keys [][]byte, visited int) {
	ks, x := db.ks, &db.ks.objects.terms
	ks.ReadViews(TermsView)
	smallest, visited := []Term{{Prefix: true}}, x.keys.Len()
	for _, group := range q.All {
		n := 0
		for _, t := range group {
			from, to := x.ranks(t)
			n += to - from
		}
		if n <= visited {
			smallest, visited = group, n
		}
	}
	slots := make([]uint32, 0, visited)
	for _, t := range smallest {
		from, to := x.ranks(t)
		x.keys.Walk(from, false, func(key, _ []byte) bool {
			if from++; from <= to {
				slots = append(slots, binary.BigEndian.Uint32(key[len(key)-4:]))
			}
			return from < to
		})
	}
	slices.Sort(slots)
	matches := q.matcher()
	for _, i := range slices.Compact(slots) {
		o := ks.objects.at(i)
		if !matches(o.v.(*moduleObject)) {
			continue
		}
		ks.read(ks.byID[o.owner], o.name) // also where a preempted unit has removed or moved it
		if o.gone || int(o.owner) != db.id {
			continue
		}
		if e := db.dict.Find(o.name); !db.over(e) && !db.foreign(e) {
			keys = append(keys, o.name)
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys, visited
}

// HasTerm reports whether a value in any database has a matching term.
func (ks *Keyspace) HasTerm(t Term) bool {
	ks.ReadViews(TermsView)
	from, to := ks.objects.terms.ranks(t)
	return from < to
}

// ScanTerms calls f for the terms with a prefix of a type's live values, in all databases. If f returns false, it skips the value's other
// terms. It stops after about limit values and terms, and returns the cursor at which to continue. A scan begins and ends at 0, and
// visits every value that exists throughout. It checks no permissions, and can raise Conflict.
func (ks *Keyspace) ScanTerms(typeName string, prefix []byte, cursor, limit int, f func(key, term []byte) bool) (next int) {
	ks.ReadAll()
	for ; cursor < ks.objects.slots.Len(); cursor++ {
		if limit <= 0 {
			return cursor
		}
		limit--
		o := ks.objects.slots.At(cursor)
		m, ok := o.v.(*moduleObject)
		if !ok || o.gone || m.maps[termsMap] == nil || string(m.header.name()) != typeName {
			continue
		}
		db := ks.byID[o.owner]
		if e := db.dict.Find(o.name); db.over(e) || db.foreign(e) {
			continue
		}
		from, _ := m.maps[termsMap].Rank(table.Index{}, prefix)
		m.maps[termsMap].Walk(from, false, func(term, _ []byte) bool {
			limit--
			return bytes.HasPrefix(term, prefix) && f(o.name, term)
		})
	}
	return 0
}

// check verifies that the index has the terms of the objects, and no others.
func (x *termIndex) check(t *objectTable) error {
	var want termIndex
	for i := range t.slots.Len() {
		if o, ok := t.slots.At(i).v.(*moduleObject); ok {
			if o.table == nil || &o.table.terms != x || o.slot != uint32(i) {
				return errors.New("a module value is not attached to the index of terms")
			}
			want.changeAll(o, uint32(i), true)
		}
	}
	same := want.keys.Len() == x.keys.Len()
	want.keys.Walk(0, false, func(key, _ []byte) bool {
		_, found := x.keys.Get(key)
		same = same && found
		return same
	})
	if !same {
		return errors.New("the index of terms differs from the values")
	}
	return nil
}
