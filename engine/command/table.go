package command

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// Table finds commands by name. It is built once, from the families. After that only Register and
// Unregister change it.
type Table struct {
	byName names
	hidden map[string]*Spec // what Rename has taken the name from, by this name
	specs  []*Spec          // by id
	free   []int            // ids of commands that were unregistered

	modules []Module
}

// NewTable builds a table from the families. It panics if a declaration cannot be right.
func NewTable(families ...[]Spec) *Table {
	t := &Table{byName: names{chains: make([]*named, 1)}, hidden: map[string]*Spec{}}
	for _, f := range families {
		for i := range f {
			t.add(&f[i], nil)
		}
	}
	return t
}

func (t *Table) add(s, parent *Spec) {
	s.parent, s.full = parent, s.Name
	if parent != nil {
		s.full = parent.Name + "|" + s.Name
	}
	if s.Arity == 0 || s.Do == nil && len(s.Sub) == 0 || s.Group == "" || s.Summary == "" || s.Since == "" {
		panic("command: incomplete declaration of " + s.full)
	}
	reads, stores := false, false
	for _, k := range s.Keys {
		if k.KeyNum || k.Keyword != "" || k.Index == 0 {
			s.Flags |= MovableKeys
		}
		reads, stores = reads || k.Use&RO != 0, stores || k.Use&OW != 0
	}
	if reads && stores {
		s.Flags |= Derives
	}
	if n := len(t.free); n > 0 {
		s.id, t.free = t.free[n-1], t.free[:n-1]
		t.specs[s.id] = s
	} else {
		s.id = len(t.specs)
		t.specs = append(t.specs, s)
	}
	if parent == nil {
		if t.byName.get(s.Name) != nil {
			panic("command: " + s.Name + " is declared twice")
		}
		t.byName.add(s.Name, s)
	}
	if len(s.Sub) > 0 {
		s.sub = make(map[string]*Spec, len(s.Sub))
		for i := range s.Sub {
			if s.sub[s.Sub[i].Name] != nil {
				panic(fmt.Sprintf("command: %s|%s is declared twice", s.Name, s.Sub[i].Name))
			}
			t.add(&s.Sub[i], s)
			s.sub[s.Sub[i].Name] = &s.Sub[i]
		}
	}
}

// Register adds a command of a function library. CanRegister must allow its name. Its id may be that of an
// unregistered command.
func (t *Table) Register(s *Spec) {
	s.hides = t.byName.get(s.Name)
	if s.hides != nil {
		t.remove(s.hides)
	}
	for i := range s.Sub {
		s.Sub[i].hides = s.hides
	}
	t.add(s, nil)
}

// Unregister removes a command that Register added. A bundled command that it has hidden returns, with a new id.
func (t *Table) Unregister(name string) {
	s := t.byName.get(name)
	if s == nil {
		panic("command: unregister of " + name)
	}
	t.remove(s)
	if s.hides != nil {
		t.add(s.hides, nil)
	}
}

func (t *Table) remove(s *Spec) {
	t.byName.remove(s.full)
	t.specs[s.id], t.free = nil, append(t.free, s.id)
	for i := range s.Sub {
		t.remove(&s.Sub[i])
	}
}

// Has reports whether s has not been removed. The ID of a removed command may belong to another one.
func (t *Table) Has(s *Spec) bool { return s.id < len(t.specs) && t.specs[s.id] == s }

// Successor returns the command that has taken the place of s, if that accepts the call with the same flags and keys. Otherwise it
// returns s.
func (t *Table) Successor(s *Spec, args [][]byte) *Spec {
	if t.Has(s) {
		return s
	}
	next, err := t.Resolve(args)
	if err != nil || next.Flags != s.Flags || !next.takes(len(args)) {
		return s
	}
	before, _ := s.KeyRefs(nil, args)
	if after, ok := next.KeyRefs(nil, args); !ok || !slices.Equal(before, after) {
		return s
	}
	return next
}

// Rename gives a command another name, or none if to is empty. That is what callers see. COMMAND, the rules of ACL and the
// statistics go on with the old name.
func (t *Table) Rename(name, to string) error {
	name, to = strings.ToLower(name), strings.ToLower(to)
	s := t.byName.get(name)
	switch {
	case s == nil:
		return fmt.Errorf("there is no command %q", name)
	case t.byName.get(to) != nil:
		return fmt.Errorf("there is a command %q already", to)
	case len(to) > maxName:
		return fmt.Errorf("the name %q is longer than %d bytes", to, maxName)
	}
	t.byName.remove(name)
	t.hidden[name] = s
	if to != "" {
		t.byName.add(to, s)
	}
	return nil
}

// IsFree reports whether a new command may have the name.
func (t *Table) IsFree(name string) bool { return t.byName.get(name) == nil && t.hidden[name] == nil }

const maxName = 64

// Lookup finds a command by its name in any case, or nil. It does not allocate.
func (t *Table) Lookup(name []byte) *Spec { return t.byName.find(name) }

// HasSubcommands reports whether the second argument of a call selects the command, so that Lookup alone does not resolve the call.
func (s *Spec) HasSubcommands() bool { return s.sub != nil }

// Resolve finds the command of a whole call. If the command is a container, it returns the subcommand. err
// is the reply for an unknown command or subcommand.
func (t *Table) Resolve(args [][]byte) (*Spec, error) {
	s := t.Lookup(args[0])
	if s == nil {
		return nil, UnknownCommand(args)
	}
	return s.resolve(args)
}

// ResolveWithID is Resolve for a client's call, whose name may be followed by a call id, as in INCR@ID. hasID reports whether it is.
func (t *Table) ResolveWithID(args [][]byte) (s *Spec, hasID bool, err error) {
	s = t.Lookup(args[0])
	if s == nil {
		var name []byte
		name, _, hasID = bytes.Cut(args[0], []byte("@"))
		if s = t.Lookup(name); s == nil {
			return nil, false, UnknownCommand(args)
		}
	}
	s, err = s.resolve(args)
	return s, hasID, err
}

// resolve returns s, or the subcommand that a call of s names.
func (s *Spec) resolve(args [][]byte) (*Spec, error) {
	if s.sub == nil {
		return s, nil
	}
	if len(args) == 1 {
		if s.Do != nil {
			return s, nil
		}
		return nil, WrongArity(s.Name)
	}
	if sub := s.Lookup(args[1]); sub != nil {
		return sub, nil
	}
	return nil, UnknownSubcommand(s, args)
}

// Lookup finds a subcommand by its name in any case, or nil.
func (s *Spec) Lookup(name []byte) *Spec {
	var buf [maxName]byte
	if len(name) > maxName {
		return nil
	}
	for i, c := range name {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		buf[i] = c
	}
	return s.sub[string(buf[:len(name)])]
}

// All returns every command and subcommand, by id.
func (t *Table) All() []*Spec {
	if len(t.free) == 0 {
		return t.specs
	}
	return slices.DeleteFunc(slices.Clone(t.specs), func(s *Spec) bool { return s == nil })
}

// Size returns one more than the highest id.
func (t *Table) Size() int { return len(t.specs) }

// Len returns the number of commands, subcommands not counted.
func (t *Table) Len() int { return t.byName.count }

// UnknownCommand is the error for an unknown command. It quotes the beginning of the arguments.
func UnknownCommand(args [][]byte) Error {
	const limit = 128
	s := "ERR unknown command '" + clip(args[0], limit) + "', with args beginning with: "
	list := ""
	for _, a := range args[1:] {
		if len(list) >= limit {
			break
		}
		list += "'" + clip(a, limit-len(list)) + "' "
	}
	return Error(s + list)
}

// UnknownSubcommand is the error for a call of a container with an unknown subcommand.
func UnknownSubcommand(s *Spec, args [][]byte) Error {
	return Error("ERR unknown subcommand '" + clip(args[1], 128) + "'. Try " + upper(text(args[0])) + " HELP.")
}

// clip returns the first n bytes of an argument for an error message.
func clip(b []byte, n int) string { return text(b[:min(n, len(b))]) }

// text returns an argument for an error message: as C prints it, up to the first NUL.
func text(b []byte) string {
	if i := bytes.IndexByte(b, 0); i >= 0 {
		b = b[:i]
	}
	return string(b)
}

func upper(s string) string {
	b := []byte(s)
	for i, c := range b {
		if 'a' <= c && c <= 'z' {
			b[i] = c - 'a' + 'A'
		}
	}
	return string(b)
}
