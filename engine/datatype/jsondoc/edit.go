package jsondoc

// Changing a document. An operation takes a value and returns the one that replaces it in its parent. It changes the
// buffers behind references in place. Any change may move the engine's bytes, so the payloads of the values that
// operations take and return are private copies. Nothing here fails: commands validate first.

import (
	"bytes"
	"encoding/binary"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/bigcopy"
)

type editor struct {
	pacer
	m     *engine.ModuleValue
	arena []byte // private copies, until the next update
	node  []byte
	ids   []uint32
	log   *effects // every operation that a command calls notes its effect
}

const arenaSize = 32 << 10

// alloc returns an empty slice with capacity n.
func (e *editor) alloc(n int) []byte {
	if n > arenaSize/4 {
		return bigcopy.Uncleared(n)[:0]
	}
	if n > cap(e.arena)-len(e.arena) {
		e.arena = make([]byte, 0, min(2*cap(e.arena)+n, arenaSize))
	}
	at := len(e.arena)
	e.arena = e.arena[:at+n]
	return e.arena[at : at : at+n]
}

func (e *editor) concat(parts ...[]byte) []byte {
	n := 0
	for _, part := range parts {
		n += len(part)
	}
	b := e.alloc(n)
	for _, part := range parts {
		b = append(b, part...)
	}
	return b
}

func (e *editor) private(v Value) Value { return Value{e.m, e.concat(v.b), v.tag} }

// encode returns an entry. The name of an element is Missing.
func (e *editor) encode(name, v Value) []byte {
	return appendEntry(e.alloc(len(name.b)+len(v.b)+2*binary.MaxVarintLen32), name, v)
}

func appendEntry(b []byte, name, v Value) []byte {
	if name.Exists() {
		b = appendItem(b, name.tag, name.b)
	}
	return appendItem(b, v.tag, v.b)
}

// store puts b into a new buffer.
func (e *editor) store(b []byte) uint32 {
	id := e.newBuffer()
	e.extend(id, b)
	return id
}

func container(kind Kind, entries []byte) Value {
	return Value{b: entries, tag: tagArray + tag(kind-Array)}
}

// fit moves a value, or its large parts, to other buffers if its payload exceeds limit.
func (e *editor) fit(v Value, limit int) Value {
	v.m = e.m
	if len(v.b) <= limit {
		return v
	}
	r := ref{kind: v.Kind()}
	if r.kind == String {
		r.root = e.store(v.b)
		return e.reference(r)
	}
	v.b = e.fitEntries(r.kind, v.b)
	if len(v.b) <= maxItem {
		return v
	}
	e.plant(&r, e.writeNodes(nil, 0, r.kind, 0, v.b))
	return e.indexed(r)
}

// fitEntries makes entries fit into leaves.
func (e *editor) fitEntries(kind Kind, entries []byte) []byte {
	var fitted []byte
	done := 0
	for end := 0; end < len(entries); {
		at := skip(entries, end, kind.width()-1)
		v, tail := cutItem(e.m, entries[at:])
		end = len(entries) - len(tail)
		if len(v.b) > maxItem {
			v = e.fit(v, maxItem)
			fitted, done = appendItem(append(fitted, entries[done:at]...), v.tag, v.b), end
		}
		e.yield(0)
	}
	if done == 0 {
		return entries
	}
	return append(fitted, entries[done:]...)
}

// setRoot replaces the whole document, or creates it, and keeps the expiry. v must be flat.
func (e *editor) setRoot(v Value) {
	if !e.m.Exists() || len(v.b) > maxRoot || len(e.m.Buffer(counterBuffer)) > 0 {
		e.m.Create(moduleType())
	}
	e.arena = e.arena[:0]
	e.writeRoot(v)
}

func (e *editor) writeRoot(v Value) { e.m.Set(rootBuffer, e.encode(Value{}, e.fit(v, maxRoot))) }

// update replaces the value at a location by the result of change.
func (e *editor) update(at location, change func(Value) Value) {
	e.arena = e.arena[:0]
	e.writeRoot(e.descend(e.private(Root(e.m)), at, change))
	e.yield(len(e.arena))
}

func (e *editor) descend(v Value, at location, change func(Value) Value) Value {
	if len(at) == 0 {
		return change(v)
	}
	pos := int(at[0])
	name, old := v.entry(pos)
	if v.tag == tagRef {
		name, old = e.private(name), e.private(old)
	}
	e.log.enter(name, pos)
	child := e.descend(old, at[1:], change)
	e.log.leave()
	if child.tag == old.tag && bytes.Equal(child.b, old.b) {
		return v
	}
	return e.splice(v, pos, 1, e.encode(name, child))
}

func (e *editor) spliceBytes(b []byte, kind Kind, pos, n int, entries []byte) []byte {
	from := skip(b, 0, pos*kind.width())
	return e.concat(b[:from], entries, b[skip(b, from, n*kind.width()):])
}

// splice replaces n entries of a container at pos. It neither frees their buffers nor updates a name index.
func (e *editor) splice(v Value, pos, n int, entries []byte) Value {
	kind := v.Kind()
	if v.tag != tagRef {
		return e.fit(container(kind, e.spliceBytes(v.b, kind, pos, n, entries)), maxRoot)
	}
	r := v.ref()
	entries = e.fitEntries(kind, entries)
	switch single := len(entries) > 0 && skip(entries, 0, kind.width()) == len(entries); {
	case single && n == 1 && e.overwrite(r, pos, entries):
		return v
	case single && pos == r.count && e.appendInPlace(r.root, entries):
		r.count++
		return e.indexed(r)
	}
	links := e.spliceNode(e.alloc(2*linkSize), r.root, kind, pos, n, entries)
	if len(links) == 0 {
		e.drop(appendIndexBuffers(e.ids[:0], e.m, r.index))
		return container(kind, nil)
	}
	e.plant(&r, links)
	return e.indexed(r)
}

// overwrite replaces one entry if no other node than its leaf has to change.
func (e *editor) overwrite(r ref, pos int, entry []byte) bool {
	id, leaf, from := r.locate(e.m, pos)
	to := skip(leaf, from, r.kind.width())
	if size := len(leaf) - (to - from) + len(entry); size != len(leaf) {
		if size > 1+maxLeaf || size < maxLeaf/4 {
			return false
		}
		entry = e.concat(entry, leaf[to:])
		e.m.Resize(id, size)
	}
	e.m.Write(id, from, entry)
	return true
}

// appendInPlace adds an entry at the end below a node, if it fits into the last leaf.
func (e *editor) appendInPlace(id uint32, entry []byte) bool {
	node := e.m.Buffer(id)
	if node[0] == 0 {
		fits := len(node)+len(entry) <= 1+maxLeaf
		if fits {
			e.extend(id, entry)
		}
		return fits
	}
	child, count := linkAt(node, len(node)-linkSize)
	fits := e.appendInPlace(child, entry)
	if fits {
		e.putU32(id, len(node)-4, uint32(count+1))
	}
	return fits
}

func (e *editor) drop(ids []uint32) {
	for _, id := range ids {
		e.m.Resize(id, 0)
		e.yield(maxLeaf)
	}
	e.ids = ids[:0]
}

// replace frees the buffers of old, and returns v, which must be flat.
func (e *editor) replace(old, v Value) Value {
	e.log.note("JSON.SET", nil, v)
	e.drop(old.appendBuffers(e.pacer, e.ids[:0]))
	return v
}

// cut removes n entries at pos, frees their buffers, and puts entries in their place.
func (e *editor) cut(v Value, pos, n int, entries []byte) Value {
	if n == 0 {
		return v
	}
	ids, c := e.ids[:0], v.entries(pos)
	for range n {
		c.next()
		ids = c.value.appendBuffers(e.pacer, ids)
	}
	e.drop(ids)
	return e.splice(v, pos, n, entries)
}

// remove deletes an entry. In an object the last member takes its place, as in RedisJSON.
func (e *editor) remove(v Value, pos int) Value {
	e.log.noteRemove(v, pos)
	if v.tag == tagRef && v.ref().index != 0 {
		e.unindex(v, pos)
	}
	last := v.Len() - 1
	if v.Kind() == Array || pos == last {
		return e.cut(v, pos, 1, nil)
	}
	moved := e.encode(v.entry(last))
	return e.cut(e.splice(v, last, 1, nil), pos, 1, moved)
}

// add appends a member that the object does not have.
func (e *editor) add(object Value, name []byte, v Value) Value {
	e.log.enter(Value{b: name, tag: tagString}, 0)
	e.log.note("JSON.SET", nil, v)
	e.log.leave()
	hadIndex := object.tag == tagRef && object.ref().index != 0
	object = e.splice(object, object.Len(), 0, e.encode(Value{b: name, tag: stringTag(name)}, v))
	if hadIndex {
		e.indexLast(object, name)
	}
	return object
}

func (e *editor) insert(array Value, pos int, entries []byte) Value {
	e.log.noteInsert(array, pos, entries)
	return e.splice(array, pos, 0, entries)
}

// trim keeps the elements from <= i < to.
func (e *editor) trim(array Value, from, to int) Value {
	if from == to {
		return e.replace(array, container(Array, nil))
	}
	e.log.note("JSON.ARRTRIM", []int{from, to - 1})
	return e.cut(e.cut(array, to, array.Len()-to, nil), 0, from, nil)
}

func (e *editor) appendString(s, tail Value) Value {
	e.log.note("JSON.STRAPPEND", nil, tail)
	if s.tag == tagRef {
		e.extend(s.ref().root, tail.b)
		return s
	}
	return Value{b: e.concat(s.b, tail.b), tag: max(s.tag, tail.tag)}
}

// merge applies a flat merge patch (RFC 7396).
func (e *editor) merge(v, patch Value) Value {
	if patch.Kind() != Object || v.Kind() != Object {
		return e.replace(v, patch.withoutNulls(e.pacer))
	}
	c := patch.entries(0)
	for c.next() {
		part := c.value
		switch old, pos := v.member(c.name.b); {
		case part.Kind() == Null && old.Exists():
			v = e.remove(v, pos)
		case old.Exists():
			v = e.descend(v, location{uint32(pos)}, func(old Value) Value { return e.merge(old, part) })
		case part.Kind() != Null:
			v = e.add(v, c.name.b, part.withoutNulls(e.pacer))
		}
		e.yield(maxItem)
	}
	return v
}

// withoutNulls returns the result of merging a patch into nothing.
func (v Value) withoutNulls(p pacer) Value {
	if v.tag != tagObject {
		return v
	}
	return container(Object, appendNonNull(p, make([]byte, 0, len(v.b)), v))
}

func appendNonNull(p pacer, b []byte, object Value) []byte {
	c := object.entries(0)
	for c.next() {
		switch c.value.Kind() {
		case Null:
		case Object:
			b = appendItem(b, c.name.tag, c.name.b)
			b = endContainer(appendNonNull(p, beginContainer(b), c.value), len(b), tagObject)
		default:
			b = appendEntry(b, c.name, c.value)
		}
		p.yield(len(c.value.b))
	}
	return b
}
