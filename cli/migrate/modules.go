package migrate

// Modules. Redis has one in C, and evald has its port, a library. Replication carries neither: each stays on its server.

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
)

func (v survey) dialect() rdb.Dialect {
	if v.info["valkey_version"] != "" {
		return rdb.Valkey
	}
	return rdb.Redis
}

// libraries returns their code by name.
func (s *Server) libraries() (map[string]string, error) {
	list, err := s.do("FUNCTION", "LIST", "WITHCODE")
	code := map[string]string{}
	for _, item := range list.Array() {
		f := respclient.Fields(item)
		code[f["library_name"].String()] = f["library_code"].String()
	}
	return code, err
}

// librarySets are the libraries of both servers, as code by name.
type librarySets struct {
	from, to map[string]string // those that replication makes equal
	kept     []string          // the other ones of To, which Redis cannot hold
}

func (m *Migration) librarySets() (l librarySets, err error) {
	var from, to survey
	if from.info, err = m.From.info("server"); err != nil {
		return l, err
	}
	if to.info, err = m.To.info("server"); err != nil {
		return l, err
	}
	if l.from, err = m.From.libraries(); err != nil {
		return l, err
	}
	if l.to, err = m.To.libraries(); err != nil {
		return l, err
	}
	switch {
	case to.isEvald() && !from.isEvald():
		for _, name := range slices.Sorted(maps.Keys(l.to)) {
			if !scripting.Portable(l.to[name], from.dialect()) {
				l.kept = append(l.kept, name)
				delete(l.to, name)
			}
		}
	case from.isEvald() && !to.isEvald() && len(l.from) > 0:
		ports, failed := m.ports()
		maps.DeleteFunc(l.from, func(name, _ string) bool { return ports[name] })
		err = failed
	}
	return l, err
}

// ports returns the libraries of From, an evald, for which To has the original module, and those that they require.
// A library with functions is not among them, because clients would miss these.
func (m *Migration) ports() (map[string]bool, error) {
	list, err := m.From.do("FUNCTION", "LIST", "ALL")
	if err != nil {
		return nil, err
	}
	var queue []string
	requires := map[string][]string{}
	for _, item := range list.Array() {
		f := respclient.Fields(item)
		name, commands := f["library_name"].String(), texts(f["commands"])
		if f["bundled"].Integer() == 1 || len(f["functions"].Array()) > 0 {
			continue
		}
		requires[name] = texts(f["requires"])
		missing, err := m.To.lacks(commands)
		if err != nil {
			return nil, err
		}
		if len(missing) < len(commands) {
			queue = append(queue, name)
		}
	}
	ports := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if others, ok := requires[queue[0]]; ok && !ports[queue[0]] {
			ports[queue[0]], queue = true, append(queue, others...)
		}
	}
	return ports, nil
}

// lacks returns the commands that the server does not have.
func (s *Server) lacks(commands []string) (missing []string, err error) {
	if len(commands) == 0 { // COMMAND INFO would list all
		return nil, nil
	}
	specs, err := s.do(append([]string{"COMMAND", "INFO"}, commands...)...)
	for i, name := range commands {
		if i >= len(specs.Array()) || specs.Array()[i].IsNull() {
			missing = append(missing, name)
		}
	}
	return missing, err
}

// modules names what the target lacks of each module of the source. Commands count even if no client has called them: a module may
// replicate one of its commands as another. A port need not have the name of its original.
func (v *inventory) modules() error {
	modules := v.from.modules
	if v.from.isEvald() { // the others are bundled or replicated. The checks of commands and types name what is in use
		modules = v.from.fromFiles
	}
	for _, name := range modules {
		list, _ := v.From.do("COMMAND", "LIST", "FILTERBY", "MODULE", name) // if it is refused, only the name is compared
		commands := texts(list)
		slices.Sort(commands)
		missing, err := v.To.lacks(commands)
		if err != nil {
			return err
		}
		if err := v.namesakes(name, commands); err != nil {
			return err
		}
		has := len(missing) < len(commands) || slices.Contains(v.to.modules, name)
		switch names := strings.Join(missing, " "); {
		case names == "":
			v.add(!has, noRisk, "the target lacks the module %q", name)
		case has:
			v.add(true, noRisk, "the target lacks these commands of the module %q: %s", name, names)
		default:
			v.add(true, noRisk, "the target lacks the module %q, with the commands %s", name, names)
		}
	}
	return nil
}

// namesakes names the commands of a source's module for which the target would run those of another, bundled module. They do not know
// the port's type: they reply WRONGTYPE, or create keys that the port cannot open.
func (v *inventory) namesakes(module string, commands []string) error {
	if !v.to.isEvald() || v.to.loading() || len(commands) == 0 {
		return nil
	}
	docs, err := v.To.do(append([]string{"COMMAND", "DOCS"}, commands...)...)
	libraries, failed := v.To.do("FUNCTION", "LIST", "ALL")
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	deployed := map[string]bool{}
	for _, item := range libraries.Array() {
		f := respclient.Fields(item)
		for _, name := range texts(f["commands"]) {
			deployed[name] = deployed[name] || f["bundled"].Integer() == 0
		}
	}
	var names []string
	ported := false
	for name, doc := range respclient.Fields(docs) {
		switch owner := respclient.Fields(doc)["module"].String(); {
		case deployed[name]:
			ported = true
		case owner != "" && owner != module:
			names = append(names, name)
		}
	}
	slices.Sort(names)
	v.add(len(names) > 0 && ported, riskBundledCommand, "the port of the module %q lacks these commands, and bundled ones of the same "+
		"name would run instead, which do not know its keys: %s", module, strings.Join(names, " "))
	v.add(len(names) > 0 && !ported, noRisk, "the target has no port of the module %q, and would run bundled commands of the same name: %s",
		module, strings.Join(names, " "))
	return nil
}

// declaredType returns the line of INFO modules for a type that a library declares, or nil.
func (v survey) declaredType(name string) fields {
	if v.info["type_"+name] == "" {
		return nil
	}
	return fields(reply.Info(v.info).Parts("type_" + name))
}

// replacesType reports whether the full sync brings the library of a type. It does not replace a loadmodule file.
func (r *report) replacesType(name string) bool {
	return r.from.declaredType(name) != nil && r.to.isEvald() && (r.to.declaredType(name) == nil || len(r.to.fromFiles) == 0)
}

// replicatedCommands returns those that the full sync brings to an evald, with their libraries.
func (r *report) replicatedCommands() map[string]bool {
	commands := map[string]bool{}
	if !r.from.isEvald() || !r.to.isEvald() {
		return commands
	}
	replicated, _ := r.From.libraries() // checkLibraries reports an error
	list, _ := r.From.do("FUNCTION", "LIST", "LOADED")
	for _, item := range list.Array() {
		f := respclient.Fields(item)
		for _, name := range texts(f["commands"]) {
			_, commands[name] = replicated[f["library_name"].String()]
		}
	}
	return commands
}

// checkPort compares the declaration of a module's type on the target with a value of the source. Unlike RESTORE, that works on a replica
// too. It returns true if the value need not be offered.
func (r *report) checkPort(key string, payload []byte) (decided bool) {
	name, version, ok := rdb.ModuleType(payload)
	if !ok {
		return false
	}
	if r.from.declaredType(name) != nil && r.to.isEvald() { // the target has it from a loadmodule file, and must be offered the layout
		return false
	}
	t := r.to.declaredType(name)
	newest, err := strconv.Atoi(t["rdb_newest"])
	switch {
	case err != nil:
		return false
	case newest < 0:
		r.risk(riskMissingType, true, "the type %s of library %q has no rdb callbacks, so the target cannot load keys such as %.80q",
			name, t["library"], key)
	case newest < version:
		r.risk(riskMissingType, true,
			"the type %s of library %q loads version %d at most, and keys such as %.80q have version %d: raise rdb.version",
			name, t["library"], newest, key, version)
	default:
		r.warning(t.number("rdb_version") > int64(version), "the type %s of library %q saves version %s, and the source saves %d: "+
			"the way back needs a module that loads it", name, t["library"], t["rdb_version"], version)
		return false
	}
	return true
}

// checkLibraries names the libraries that the full sync keeps, and returns whether it would drop or change one.
func (r *report) checkLibraries() (drops bool, err error) {
	l, err := r.librarySets()
	if r.to.loading() { // it does not list them now
		return false, nil
	}
	for _, name := range l.kept {
		_, both := l.from[name]
		r.problem(both, "both servers have a library %q, and the source's would replace the target's: rename one of them", name)
	}
	if len(l.kept) > 0 {
		r.say("the target keeps the libraries that %v cannot hold: %s", r.from.dialect(), strings.Join(l.kept, " "))
	}
	for name, code := range l.to {
		other, both := l.from[name]
		drops = drops || !both || other != code
	}
	return drops, err
}

// loading reports whether the server's data is incomplete, as it also is after a full sync that has failed midway.
func (v survey) loading() bool { return v.info["loading"] == "1" }
