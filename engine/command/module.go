package command

// Modules: named groups of commands and data types, written in Go or Lua.

import (
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
)

// Module is an entry of MODULE LIST.
type Module struct {
	Name    string
	Version int // 2.8.1 is 20801
	// Path and Args are the words of the loadmodule line that has loaded it.
	Path string
	Args []string

	// The rest is for modules that come with the server.

	// Commands get the group GroupModule. A new word in their Categories defines an ACL category. A function library's
	// command hides one of the same name.
	Commands []Spec
	Codecs   engine.ModuleCodecs
	// Replaces lists the Redis modules whose loadmodule line is accepted, by a lower-case part of the file's name.
	Replaces []string
	// Arguments maps the lower-case arguments of such a line to parameters, or to "" if they are obsolete. An argument
	// needs no entry if its parameter is named after the module and the argument.
	Arguments map[string]string
}

// ModuleParameter is a parameter of CONFIG that a function library declares.
type ModuleParameter struct {
	Name, Default string
	Check         func(value string) error
}

// AddModule adds a module with its commands. Its name must be free.
func (t *Table) AddModule(m Module) {
	t.modules = append(t.modules, m)
	for i := range m.Commands {
		s := &m.Commands[i]
		s.Group, s.Module, s.bundled = GroupModule, m.Name, true
		for j := range s.Sub {
			s.Sub[j].Group, s.Sub[j].Module = GroupModule, m.Name
		}
		t.add(s, nil)
	}
}

// RemoveModule removes a module that has no Commands.
func (t *Table) RemoveModule(name string) {
	t.modules = slices.DeleteFunc(t.modules, func(m Module) bool { return m.Name == name })
}

// Modules returns the modules in the order in which they were added.
func (t *Table) Modules() []Module { return t.modules }

// Codecs returns a new map with the codecs of the modules that come with the server.
func (t *Table) Codecs() engine.ModuleCodecs {
	all := engine.ModuleCodecs{}
	for _, m := range t.modules {
		for name, codec := range m.Codecs {
			codec.Exclusive = true
			all[name] = codec
		}
	}
	return all
}

// ReplyModules replies the list of MODULE LIST and HELLO.
func (t *Table) ReplyModules(r Reply) {
	r.Array(len(t.modules))
	for _, m := range t.modules {
		r.Map(4)
		r.BulkString("name")
		r.BulkString(m.Name)
		r.BulkString("ver")
		r.Int(int64(m.Version))
		r.BulkString("path")
		r.BulkString(m.Path)
		r.BulkString("args")
		r.Array(len(m.Args))
		for _, arg := range m.Args {
			r.BulkString(arg)
		}
	}
}

// CanRegister reports whether a function library's command may have the name.
func (t *Table) CanRegister(name string) bool {
	s := t.byName.get(name)
	return t.IsFree(name) || s != nil && s.bundled && s.Name == name
}

// moduleCategories returns the command's ACL categories that are not among CategoryNames. A library's command also
// has those of the bundled command that it hides.
func (s *Spec) moduleCategories() []string {
	list := slices.DeleteFunc(strings.Fields(s.Categories), func(c string) bool { return c[0] == '-' || Category(c) != 0 })
	if s.hides != nil {
		for _, name := range s.hides.moduleCategories() {
			if !slices.Contains(list, name) {
				list = append(list, name)
			}
		}
	}
	return list
}

// HidesCategory reports whether the command hides a bundled one that is in an ACL category, or has a subcommand in it. A rule
// that denies the category denies this command too.
func (s *Spec) HidesCategory(name string) bool {
	return s.hides != nil &&
		(s.hides.InCategory(name) || slices.ContainsFunc(s.hides.Sub, func(sub Spec) bool { return sub.InCategory(name) }))
}

// InCategory reports whether the command is in an ACL category, which may be a module's. Case is ignored.
func (s *Spec) InCategory(name string) bool {
	if c := Category(name); c != 0 {
		return s.ACLCategories()&c != 0
	}
	return slices.Contains(s.moduleCategories(), strings.ToLower(name))
}

// Categories returns CategoryNames, followed by the categories of modules.
func (t *Table) Categories() []string {
	added := map[string]bool{}
	for _, s := range t.All() {
		for _, name := range s.moduleCategories() {
			added[name] = true
		}
	}
	return slices.Concat(CategoryNames[:], slices.Sorted(maps.Keys(added)))
}

// HasCategory reports whether an ACL category exists. Case is ignored.
func (t *Table) HasCategory(name string) bool {
	return Category(name) != 0 || slices.ContainsFunc(t.All(), func(s *Spec) bool { return s.InCategory(name) })
}

// OfLibraryModule reports whether the command belongs to a module that a client has loaded.
func (s *Spec) OfLibraryModule() bool { return s.Module != "" && !s.bundled && s.parent == nil }

// IsLibraryCategory reports whether an ACL category exists only through modules that clients have loaded.
func (t *Table) IsLibraryCategory(name string) bool {
	return Category(name) == 0 && t.HasCategory(name) &&
		!slices.ContainsFunc(t.All(), func(s *Spec) bool { return s.bundled && s.InCategory(name) })
}
