package lua

// Weak tables. A count of live bytes does not follow their weak references, and afterwards removes the entries whose objects it has not
// reached. As in Lua 5.1, strings are never removed, and the value of a weak key is an ordinary reference.

import (
	"bytes"
	"unsafe"
	"weak"
)

// weakness says which references of a table are weak.
type weakness uint8

const (
	weakKeys weakness = 1 << iota
	weakValues
)

// weakScope says which weak tables a count may clear. It treats the others as ordinary ones.
type weakScope uint8

const (
	noWeak  weakScope = iota
	ownWeak           // those of the run, because it does not know what libraries can reach
	allWeak           // all but constants, which no script may see change
)

type weakTable struct {
	*Table
	weak weakness
}

// maxMode is how many bytes of __mode are read.
const maxMode = 64

// deadKeyAddress is what the key of a removed entry points to; nothing is ever written to it. The node stays in its chain.
var deadKeyAddress header

// weaknessOf returns the references of t that the count does not follow, and notes t if there are any.
func (c *counter) weaknessOf(t *Table) (w weakness) {
	if t.meta == nil || c.clears == noWeak || t.stamp&(frozen|guarded) != 0 || c.clears == ownWeak && t.stamp != c.s.stamp {
		return 0
	}
	mode := c.s.event(t.meta, eventMode)
	if !mode.IsString() {
		return 0
	}
	letters := mode.Bytes()[:min(len(mode.Bytes()), maxMode)]
	if bytes.IndexByte(letters, 'k') >= 0 {
		w |= weakKeys
	}
	if bytes.IndexByte(letters, 'v') >= 0 {
		w |= weakValues
	}
	if w != 0 {
		c.weak = append(c.weak, weakTable{t, w})
	}
	return w
}

// collectable reports whether a weak reference to v can end. The host may be the only one to hold its own tables and functions.
func collectable(v Value) bool {
	switch v.n {
	case tagTable:
		return !v.table().Readonly()
	case tagNative:
		return len(v.native().up) > 0
	}
	return refersToMore(v)
}

// dead reports whether v is an object that only weak references reach.
func (c *counter) dead(v Value) bool {
	if !collectable(v) || c.counted((*header)(v.p)) {
		return false
	}
	st := stampOf(v.p)
	return c.clears == allWeak || st == nil || *st == c.s.stamp
}

// clearWeak ends a count.
func (c *counter) clearWeak() {
	for _, t := range c.weak {
		values, nodes := t.Array(), t.nodes()
		for i := 0; i < len(values) && t.weak&weakValues != 0; i++ {
			if c.dead(values[i]) {
				values[i] = Nil
			}
			c.turn()
		}
		for i := range nodes {
			if n := &nodes[i]; t.weak&weakKeys != 0 && c.dead(n.key) {
				n.key, n.val = Value{unsafe.Pointer(&deadKeyAddress), tagLight}, Nil
			} else if t.weak&weakValues != 0 && c.dead(n.val) {
				n.val = Nil
			}
			c.turn()
		}
	}
	c.weak = nil
}

// weakEntries returns how many places clearWeak would look at.
func (c *counter) weakEntries() (n int) {
	for _, t := range c.weak {
		n += int(t.asize) + len(t.nodes())
	}
	return n
}

// An Identity recognizes a function without keeping it alive. The zero value recognizes none.
type Identity struct{ object weak.Pointer[header] }

// Identify returns the identity of the function f. It ends the reuse of the run's memory, or a later function could get f's address.
func (s *State) Identify(f Value) Identity {
	s.KeepAlive()
	return Identity{weak.Make((*header)(f.p))}
}

// Is reports whether id is that of the function f.
func (id Identity) Is(f Value) bool { return unsafe.Pointer(id.object.Value()) == f.p }
