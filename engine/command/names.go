package command

import (
	"encoding/binary"
	"math/bits"
)

// names is a hash table of commands by their names, which are in lower case. Every call of a client or a script looks a name up, in any
// case. So the table compares whole words, and needs no lower-case copy of the name as a map would.
type names struct {
	chains []*named // a power of two of them, and at least twice count
	count  int
}

// named is an entry of names.
type named struct {
	size               int
	head, tail         uint64 // see endWords
	headCase, tailCase uint64 // caseBit in each byte of head and tail that is a letter
	spec               *Spec
	next               *named
	name               string
}

const (
	caseBit  = 'a' - 'A'
	caseBits = caseBit * 0x0101010101010101
	endBytes = 16 // endWords covers a name up to this size
)

// endWords returns the first and the last bytes of a name. They may overlap.
func endWords(name []byte) (head, tail uint64) {
	switch n := len(name); {
	case n >= 8:
		return binary.LittleEndian.Uint64(name), binary.LittleEndian.Uint64(name[n-8:])
	case n >= 4:
		return uint64(binary.LittleEndian.Uint32(name)), uint64(binary.LittleEndian.Uint32(name[n-4:]))
	case n >= 2:
		return uint64(binary.LittleEndian.Uint16(name)), uint64(name[n-1])
	case n == 1:
		return uint64(name[0]), 0
	}
	return 0, 0
}

// chain returns the beginning of the chain for a name with these ends. The case of the name does not matter.
func (t *names) chain(name []byte, head, tail uint64) **named {
	const odd = 0x9e3779b97f4a7c15
	hash := (head|caseBits)*odd ^ (tail | caseBits)
	for i := 8; i < len(name)-8; i++ {
		hash = hash*odd ^ uint64(name[i]|caseBit)
	}
	i, _ := bits.Mul64(hash*odd, uint64(len(t.chains)))
	return &t.chains[i]
}

// find returns the command with the name in any case, or nil.
func (t *names) find(name []byte) *Spec {
	head, tail := endWords(name)
	for e := *t.chain(name, head, tail); e != nil; e = e.next {
		if head|e.headCase == e.head && tail|e.tailCase == e.tail && e.size == len(name) &&
			(e.size <= endBytes || e.size <= maxName && EqualFold(name, e.name)) {
			return e.spec
		}
	}
	return nil
}

// link returns the pointer to the entry with exactly that name, or the nil at the end of its chain.
func (t *names) link(name string) **named {
	head, tail := endWords([]byte(name))
	p := t.chain([]byte(name), head, tail)
	for *p != nil && (*p).name != name {
		p = &(*p).next
	}
	return p
}

// get returns the command with exactly that name, or nil.
func (t *names) get(name string) *Spec {
	if e := *t.link(name); e != nil {
		return e.spec
	}
	return nil
}

// add enters a name that is not in the table.
func (t *names) add(name string, s *Spec) {
	t.count++
	if 2*t.count > len(t.chains) {
		t.grow()
	}
	e, letters := &named{size: len(name), spec: s, name: name}, make([]byte, len(name))
	for i := range letters {
		if 'a' <= name[i] && name[i] <= 'z' {
			letters[i] = caseBit
		}
	}
	e.head, e.tail = endWords([]byte(name))
	e.headCase, e.tailCase = endWords(letters)
	*t.link(name) = e
}

func (t *names) grow() {
	old := t.chains
	t.chains = make([]*named, 2*len(old))
	for _, e := range old {
		for e != nil {
			next := e.next
			e.next = nil
			*t.link(e.name) = e
			e = next
		}
	}
}

// remove takes a name out of the table, if it is there.
func (t *names) remove(name string) {
	if p := t.link(name); *p != nil {
		*p = (*p).next
		t.count--
	}
}
