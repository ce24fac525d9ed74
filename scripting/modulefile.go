package scripting

// Modules from the files that the configuration names with loadmodule, and the plain libraries that they require.
//
// A file is a deployment that the server makes itself. Its library has a row like any other, and every node runs what that row has. So
// nodes agree on the code whatever their files say, and a change passes the checks of FUNCTION LOAD. Only the node that owns the libraries
// deploys: a single server at its start, and the leader of a group or of shard 0 when it begins to lead.
//
// The stored source ends with a comment, fileMark. It tells every node that the library is no part of the data, which FUNCTION lists,
// dumps and flushes. It is followed by digests of the texts that this one has replaced, so that a leader with an old file changes nothing.

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/module"
)

const (
	fileMark    = "\n--evald:loadmodule"
	maxReplaced = 100 // digests
)

// AwaitsLeader is the SetAside.Reason of a file that is new to a cluster.
const AwaitsLeader = "it takes effect once a node that has it is the leader (with shards, of shard 0)"

// A ModuleFile is a loadmodule line with the library that it names.
type ModuleFile struct {
	Path, Source string
	Args         []string

	// ReadModuleFiles sets these.
	Library, Module string // a plain library has no Module
	Parameters      []command.ModuleParameter

	refused error // why the last attempt to deploy it failed
}

// ReadModuleFiles loads files in a runtime of their own. They may require each other and the bundle. It returns the good ones, completed,
// and each after those that it requires. bad has the errors by path. A file that fails only because it requires a bad one is in neither.
func ReadModuleFiles(files []ModuleFile, bundle func() Bundle) (good []ModuleFile, bad map[string]error) {
	bad = map[string]error{}
	byLibrary := map[string]ModuleFile{}
	var sources []string
	for _, f := range files {
		var err error
		f.Source, _, _ = cutFileMark(f.Source)
		f.Library, _, err = parseLibrary(f.Source)
		if other, taken := byLibrary[f.Library]; taken {
			err = fmt.Errorf("the library %s is already loaded from %s", f.Library, other.Path)
		}
		if err != nil {
			bad[f.Path] = err
			continue
		}
		byLibrary[f.Library], sources = f, append(sources, f.Source)
	}
	libs := isolatedRuntime().loader.loadEach(sources, bundle)
	for _, lib := range libs.all() {
		f := byLibrary[lib.name]
		switch required, missing := libs.lacked(lib); {
		case missing:
			bad[f.Path] = fmt.Errorf("it requires the library %s, which no loadmodule line provides: add a line for its file", required)
		case required != "":
		case lib.failed != nil:
			bad[f.Path] = lib.failed
		case lib.module != nil:
			f.Module, f.Parameters = lib.module.Name, lib.module.Parameters()
			good = append(good, f)
		case lib.exports.IsNil() && len(lib.commands) == 0:
			bad[f.Path] = errors.New("the library does not call redis.register_module, and exports nothing: load it with evald deploy")
		default:
			good = append(good, f)
		}
	}
	return good, bad
}

// cutFileMark splits a stored source into the file's text and the digests of those that it has replaced.
func cutFileMark(source string) (text string, replaced []string, found bool) {
	last := max(0, strings.LastIndexByte(source, '\n'))
	digests, found := strings.CutPrefix(source[last:], fileMark)
	if !found {
		return source, nil, false
	}
	return source[:last], strings.Fields(digests), true
}

func isFromFile(source string) bool {
	_, _, found := cutFileMark(source)
	return found
}

func (lib *library) fromFile() bool { return isFromFile(lib.source) }

// text returns the library's source as its author wrote it. lib may be nil.
func (lib *library) text() string {
	if lib == nil {
		return ""
	}
	text, _, _ := cutFileMark(lib.source)
	return text
}

func textDigest(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// deployed returns the libraries that belong to the data, oldest first.
func (l *libraries) deployed() []*library { return slices.DeleteFunc(l.all(), (*library).fromFile) }

// countDeployed returns the number of those libraries, and of their functions.
func (l *libraries) countDeployed() (libraries, functions int) {
	libraries, functions = len(l.byName), len(l.functions)
	for lib := range l.fromFiles {
		libraries, functions = libraries-1, functions-len(lib.functions)
	}
	return libraries, functions
}

// file returns this node's file of a library, or nil.
func (ld *loader) file(library string) *ModuleFile {
	if i := slices.IndexFunc(ld.files, func(f ModuleFile) bool { return f.Library == library }); i >= 0 {
		return &ld.files[i]
	}
	return nil
}

// OpenModuleFiles loads the files before the store is read, so that the rules of users can name their commands. Each comes after
// those that it requires. Loaded puts the stored libraries in their place.
func (r *Runtime) OpenModuleFiles(files []ModuleFile) error {
	ld := &r.loader
	ld.files = slices.Clone(files)
	for _, f := range files {
		err := ld.edit(func() error {
			_, err := ld.addSources([]string{f.Source + fileMark}, false)
			return err
		})
		if err != nil {
			return fmt.Errorf("loadmodule %s: %s", f.Path, strings.TrimPrefix(err.Error(), "ERR "))
		}
	}
	return nil
}

// closeModuleFiles makes the next Changed remove what OpenModuleFiles has loaded, unless a row replaces it.
func (r *Runtime) closeModuleFiles() {
	for _, f := range r.loader.files {
		if r.loader.stored[f.Library] == "" {
			(*librarySource)(r).DropRow([]byte(string(libraryRows) + f.Library))
		}
	}
}

// DeployModuleFiles stores the files that have changed, all or none, within the open unit, and returns their paths. alone says that no
// other node has files. Then an earlier text counts as a change, and a module without a line is removed if nothing needs it.
func (r *Runtime) DeployModuleFiles(alone bool) (deployed []string, _ error) {
	ld := &r.loader
	ld.refusedAt = 0
	var sources, paths, names []string
	for _, f := range ld.files {
		stored := cmp.Or(ld.libs.byName[f.Library], &library{})
		text, replaced, fromFile := cutFileMark(stored.source)
		if fromFile && text == f.Source || !alone && slices.Contains(replaced, textDigest(f.Source)) {
			continue
		}
		if text != "" && text != f.Source {
			replaced = append(replaced[max(0, len(replaced)+1-maxReplaced):], textDigest(text))
		}
		sources, paths = append(sources, strings.Join(append([]string{f.Source + fileMark}, replaced...), " ")), append(paths, f.Path)
		names = append(names, f.Library)
	}
	if len(sources) > 0 {
		ld.deploysFiles = true
		defer func() { ld.deploysFiles = false }()
		err := ld.editDurably(func() ([]string, error) {
			ld.libs.journal.loaded = names
			return ld.addSources(sources, true)
		})
		for i := range ld.files {
			ld.files[i].refused = err
		}
		if err != nil {
			ld.refusedAt = ld.opt.KS.UsableFormat()
			return nil, fmt.Errorf("loadmodule %s: %s", strings.Join(paths, ", "), strings.TrimPrefix(err.Error(), "ERR "))
		}
	}
	hasValues := func(t *module.Type) bool { return ld.opt.KS.HasModuleValue(t.Name, 0, math.MaxInt) }
	for _, lib := range slices.Backward(ld.libs.all()) { // each before those that it requires
		if alone && lib.fromFile() && ld.file(lib.name) == nil && len(ld.libs.neededBy[lib.name]) == 0 &&
			!slices.ContainsFunc(lib.types(), hasValues) {
			_ = ld.deleteLibrary(lib.name) // otherwise SetAside lists it
		}
	}
	return paths, nil
}

// ModuleFilesMayPass reports whether DeployModuleFiles has failed, and a newer store format has become usable since.
func (r *Runtime) ModuleFilesMayPass() bool {
	return r.loader.refusedAt != 0 && r.loader.refusedAt < r.loader.opt.KS.UsableFormat()
}

// withoutFiles prepares the sources that a command or an RDB file brings. It leaves out those that a file of this node provides, if they
// are the same code, or if nobody could act on an error.
func (ld *loader) withoutFiles(sources []string) (rest, leftOut []string) {
	for _, source := range sources {
		source, _, _ = cutFileMark(source)
		name, _, _ := parseLibrary(source)
		switch f, lib := ld.file(name), ld.libs.byName[name]; {
		case f == nil || lib == nil || !lib.fromFile():
		case source == lib.text():
			leftOut = append(leftOut, name)
			continue
		case ld.opt.KS.Replaying || ld.opt.Env.Loading:
			ld.opt.Warn("Ignoring a library that came with the data, because loadmodule provides another", "library", name, "file", f.Path)
			leftOut = append(leftOut, name)
			continue
		}
		rest = append(rest, source)
	}
	return rest, leftOut
}

// checkFiles refuses the running edit if it changes a library that a file of this node provides.
func (ld *loader) checkFiles() error {
	for _, name := range slices.Sorted(maps.Keys(ld.libs.journal.libraries)) {
		old, f := ld.libs.journal.libraries[name], ld.file(name)
		if f != nil && !ld.deploysFiles && old != nil && old.fromFile() && old.text() != ld.libs.byName[name].text() {
			return command.Error("ERR Library '" + name + "' comes from loadmodule: change " + oneLine(f.Path) +
				" or the configuration, and restart")
		}
	}
	return nil
}

// filesAside lists where this node's configuration and the running code disagree.
func (ld *loader) filesAside() (list []SetAside) {
	for _, f := range ld.files {
		stored := cmp.Or(ld.libs.byName[f.Library], &library{})
		text, replaced, fromFile := cutFileMark(stored.source)
		reason := AwaitsLeader
		switch {
		case fromFile && text == f.Source:
			continue
		case f.refused != nil:
			reason = strings.TrimPrefix(f.refused.Error(), "ERR ")
		case slices.Contains(replaced, textDigest(f.Source)):
			reason = "another node's file has replaced this text: copy that file, or edit this one to deploy it again"
		}
		list = append(list, SetAside{"loadmodule", f.Path, reason})
	}
	for _, lib := range slices.SortedFunc(maps.Keys(ld.libs.fromFiles), byLoadOrder) {
		if ld.file(lib.name) == nil {
			list = append(list, SetAside{"loadmodule", lib.name,
				"this node has no line for it, and runs the stored module: add the line, or remove the module with FUNCTION DELETE"})
		}
	}
	return list
}
