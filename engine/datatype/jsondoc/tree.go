package jsondoc

// Large values. A long string is one buffer, which the engine logs by pages. A large container is a counted B+tree
// with a buffer for each node. A node is its height in one byte, followed by entries in a leaf and by links otherwise.
// A link is a child's buffer id and its number of entries. All such numbers are little-endian u32.

import (
	"encoding/binary"
	"slices"

	"github.com/evald/evald/engine"
)

const (
	rootBuffer    = 0
	counterBuffer = 1 // the last id that was allocated; empty if the document has always been flat
	linkSize      = 8
	refSize       = 13
)

// Sizes in bytes. They keep a small update within 4 KB of WAL (TestSmallUpdatesLogLittle), and are not part of the
// format.
const (
	maxRoot  = 3072 // the payload of the root item
	maxItem  = 768  // the payload of a value in a leaf
	maxLeaf  = 1535 // with the height, a size class of the allocator
	maxInner = 63 * linkSize
)

// ref is the payload of a reference: the kind in one byte, then the other fields.
type ref struct {
	kind  Kind
	count int    // entries of a container; never 0
	root  uint32 // the root node, or the string
	index uint32 // the name index of a wide object (names.go), or 0
}

func u32(b []byte, at int) uint32           { return binary.LittleEndian.Uint32(b[at:]) }
func appendU32(b []byte, n uint32) []byte   { return binary.LittleEndian.AppendUint32(b, n) }
func linkAt(b []byte, at int) (uint32, int) { return u32(b, at), int(u32(b, at+4)) }

func appendLink(b []byte, id uint32, count int) []byte {
	return appendU32(appendU32(b, id), uint32(count))
}

func (v Value) ref() ref { return ref{Kind(v.b[0]), int(u32(v.b, 1)), u32(v.b, 5), u32(v.b, 9)} }

func (e *editor) reference(r ref) Value {
	b := append(e.alloc(refSize), byte(r.kind))
	return Value{e.m, appendU32(appendU32(appendU32(b, uint32(r.count)), r.root), r.index), tagRef}
}

// locate returns the leaf that has the entry at pos, and the entry's offset in it.
func (r ref) locate(m *engine.ModuleValue, pos int) (id uint32, leaf []byte, offset int) {
	for id = r.root; ; {
		node := m.Buffer(id)
		if node[0] == 0 {
			return id, node, skip(node, 1, pos*r.kind.width())
		}
		at := 1
		for ; pos >= int(u32(node, at+4)); at += linkSize {
			pos -= int(u32(node, at+4))
		}
		id = u32(node, at)
	}
}

// seek returns the entries from pos to the end of their leaf.
func (r ref) seek(m *engine.ModuleValue, pos int) []byte {
	_, leaf, offset := r.locate(m, pos)
	return leaf[offset:]
}

// newBuffer returns an unused id.
func (e *editor) newBuffer() uint32 {
	e.m.Resize(counterBuffer, 4)
	id := u32(e.m.Buffer(counterBuffer), 0) + 1
	for id <= counterBuffer || len(e.m.Buffer(id)) > 0 { // the counter wraps around
		id++
	}
	e.putU32(counterBuffer, 0, id)
	return id
}

func (e *editor) putU32(id uint32, at int, n uint32) {
	binary.LittleEndian.PutUint32(e.m.Edit(id, at, at+4)[at:], n)
}

// extend appends b to a buffer.
func (e *editor) extend(id uint32, b []byte) {
	at := len(e.m.Buffer(id))
	e.m.Resize(id, at+len(b))
	for part := range slices.Chunk(b, 64<<10) {
		copy(e.m.Edit(id, at, at+len(part))[at:], part)
		at += len(part)
		e.yield(len(part))
	}
}

func nodeLimit(height byte) int {
	if height == 0 {
		return maxLeaf
	}
	return maxInner
}

// writeNodes stores a body of entries or links in nodes of even size, and appends their links. They replace the node
// id, unless that is 0.
func (e *editor) writeNodes(links []byte, id uint32, kind Kind, height byte, body []byte) []byte {
	if len(body) == 0 {
		e.m.Resize(id, 0)
	}
	for limit := nodeLimit(height); len(body) > 0; id = 0 {
		size, count := 0, 0
		for target := len(body) / ((len(body) + limit - 1) / limit); size < target; {
			end, n := size+linkSize, 1
			if height == 0 {
				end = skip(body, size, kind.width())
			} else {
				_, n = linkAt(body, size)
			}
			if end > limit && size > 0 {
				break
			}
			size, count = end, count+n
		}
		if id == 0 {
			id = e.newBuffer()
		}
		e.node = append(append(e.node[:0], height), body[:size]...)
		e.m.Set(id, e.node)
		e.yield(size)
		links, body = appendLink(links, id, count), body[size:]
	}
	return links
}

// plant gives r a single root over the nodes that links name.
func (e *editor) plant(r *ref, links []byte) {
	for len(links) > linkSize {
		links = e.writeNodes(nil, 0, r.kind, e.m.Buffer(u32(links, 0))[0]+1, links)
	}
	r.root, r.count = linkAt(links, 0)
	for node := e.m.Buffer(r.root); node[0] > 0 && len(node) == 1+linkSize; node = e.m.Buffer(r.root) {
		child := u32(node, 1)
		e.m.Resize(r.root, 0)
		r.root = child
	}
}

// spliceNode replaces n entries at pos below the node id, and appends the links of the nodes that take its place.
func (e *editor) spliceNode(links []byte, id uint32, kind Kind, pos, n int, entries []byte) []byte {
	node := e.m.Buffer(id)
	height := node[0]
	if height == 0 {
		return e.writeNodes(links, id, kind, 0, e.spliceBytes(node[1:], kind, pos, n, entries))
	}
	old := e.concat(node[1:])
	at := 0
	for ; at+linkSize < len(old) && pos >= int(u32(old, at+4)); at += linkSize {
		pos -= int(u32(old, at+4))
	}
	first, shrinks := at, n > 0
	body := append(e.alloc(len(old)+2*linkSize), old[:at]...)
	for ; at == first || n > 0; at += linkSize {
		child, count := linkAt(old, at)
		part := min(n, count-pos)
		body = e.spliceNode(body, child, kind, pos, part, entries)
		pos, n, entries = 0, n-part, nil
	}
	body = append(body, old[at:]...)
	if shrinks {
		body = e.joinSmall(e.joinSmall(body, first), first-linkSize)
	}
	return e.writeNodes(links, id, kind, height, body)
}

// joinSmall merges the node of links[at:] with the next one if they fill at most half a node.
func (e *editor) joinSmall(links []byte, at int) []byte {
	if at < 0 || at+2*linkSize > len(links) {
		return links
	}
	left, n := linkAt(links, at)
	right, m := linkAt(links, at+linkSize)
	moved := e.m.Buffer(right)
	if len(e.m.Buffer(left))+len(moved) > nodeLimit(moved[0])/2 {
		return links
	}
	e.extend(left, e.concat(moved[1:]))
	e.m.Resize(right, 0)
	return append(appendLink(links[:at], left, n+m), links[at+2*linkSize:]...)
}

// appendBuffers appends the ids of all buffers that belong to a value.
func (v Value) appendBuffers(p pacer, ids []uint32) []uint32 {
	p.yield(0)
	if v.tag < tagArray {
		return ids
	}
	if v.tag == tagRef {
		r := v.ref()
		if r.kind == String {
			return append(ids, r.root)
		}
		ids = appendNodes(appendIndexBuffers(ids, v.m, r.index), v.m, r.root)
	}
	c := v.entries(0)
	for c.next() {
		ids = c.value.appendBuffers(p, ids)
	}
	return ids
}

func appendNodes(ids []uint32, m *engine.ModuleValue, id uint32) []uint32 {
	node := m.Buffer(id)
	for at := 1; node[0] > 0 && at < len(node); at += linkSize {
		ids = appendNodes(ids, m, u32(node, at))
	}
	return append(ids, id)
}
