package jsondoc

// The changes of a large document as commands for Redis-protocol replicas, which would otherwise get the whole value.
// A client's own command will not do: its value may come from Lua, and implementations differ in filters, arithmetic
// and JSON.MERGE. So each effect is a basic command with a literal path.

import (
	"bytes"
	"slices"
	"strconv"
)

// maxEffects bounds the commands for one update. Beyond it the whole value is sent.
const maxEffects = 10_000

// effects records the changes of one key. The methods do nothing on nil.
type effects struct {
	pacer
	key      []byte
	path     [][]byte // the segments down to the current value; nil for one that replicas may read differently
	commands [][][]byte
	failed   bool
	written  *writtenPaths // nil unless triggers may ask
}

// enter descends to a member or, if name is Missing, to the element at pos.
func (l *effects) enter(name Value, pos int) {
	// valkey-json cannot address names with '/' or '~'.
	unusual := func(c byte) bool { return !isNameByte(c) && c != '.' && c != ' ' || c == '/' || c == '~' }
	if l == nil {
		return
	}
	l.written.enter(name, pos)
	switch {
	case l.failed:
		l.path = append(l.path, nil)
	case !name.Exists():
		l.path = append(l.path, []byte("["+strconv.Itoa(pos)+"]"))
	case len(name.b) == 0 || len(name.b) > maxPathBytes/(2*MaxDepth) || slices.ContainsFunc(name.b, unusual):
		l.path = append(l.path, nil)
	default:
		l.path = append(l.path, []byte(`["`+string(name.b)+`"]`))
	}
}

func (l *effects) leave() {
	if l != nil {
		l.path = l.path[:len(l.path)-1]
		l.written.leave()
	}
}

// note records a command on the current value. Its arguments are the indexes, then the flat values.
func (l *effects) note(name string, indexes []int, values ...Value) {
	if l == nil {
		return
	}
	l.written.add()
	l.failed = l.failed || len(l.commands) == maxEffects ||
		slices.ContainsFunc(l.path, func(segment []byte) bool { return segment == nil }) ||
		name == "JSON.SET" && len(l.path) == 0 // RESTORE also carries the expiry
	if l.failed {
		return
	}
	args := [][]byte{[]byte(name), l.key, append([]byte("$"), bytes.Join(l.path, nil)...)}
	for _, i := range indexes {
		args = append(args, []byte(strconv.Itoa(i)))
	}
	for _, v := range values {
		args = append(args, v.appendJSON(l.pacer, nil))
	}
	l.commands = append(l.commands, args)
}

func (l *effects) noteInsert(array Value, pos int, entries []byte) {
	if l == nil {
		return
	}
	var values []Value
	for _, v := range container(Array, entries).Children() {
		values = append(values, v)
	}
	if pos == array.Len() {
		l.note("JSON.ARRAPPEND", nil, values...)
	} else {
		l.note("JSON.ARRINSERT", []int{pos}, values...)
	}
}

func (l *effects) noteRemove(parent Value, pos int) {
	if l == nil {
		return
	}
	if parent.Len() == 1 {
		l.note("JSON.SET", nil, container(parent.Kind(), nil))
		return
	}
	if len(l.path) > 0 { // other entries move, which matters below the top level
		l.written.add()
	}
	name, _ := parent.entry(pos)
	l.enter(name, pos)
	l.note("JSON.DEL", nil)
	l.leave()
}

// recordEffects runs changes of the open key. It gives their effects to the change feed if there are replicas, and their
// paths to triggers.
func (c *call) recordEffects(change func()) {
	if len(c.targets) == 0 || !c.hasReplicas() && !c.KS.Watched || len(c.doc.Buffer(counterBuffer)) == 0 {
		change()
		return
	}
	l, first := &effects{pacer: c.editor.pacer, key: bytes.Clone(c.key), failed: !c.hasReplicas()}, c.KS.UnitTouches()
	if c.KS.Watched {
		l.written = new(writtenPaths)
	}
	c.editor.log = l
	change()
	c.editor.log = nil
	if l.written != nil {
		c.KS.Hold(l.written.bytes)
		c.doc.Note(l.written)
	}
	if !l.failed && len(l.commands) > 0 {
		c.DB.NoteCommands(l.commands, first)
	}
}
