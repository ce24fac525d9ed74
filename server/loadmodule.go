package server

// The loadmodule lines of a configuration. They are read at start. A Lua file is loaded (scripting/modulefile.go), and a C module never.

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/server/config"
)

// moduleFiles are the Lua files of the loadmodule lines. A process reads them once.
type moduleFiles struct {
	list   []scripting.ModuleFile // with absolute paths, each after those that it requires
	byWord map[string]string      // their paths, by the names in the lines
}

// moduleWords returns the file and the arguments of a line.
func moduleWords(line config.Setting) []string {
	if len(line.Words) != 1 || line.Where != config.Option {
		return line.Words
	}
	words := line.Arguments()
	if len(words) > 1 && !project.IsLua(words[0]) && project.IsLua(line.Words[0]) { // a path with spaces
		return line.Words
	}
	return words
}

// namesLua reports whether a setting is a loadmodule line with a Lua file.
func namesLua(line config.Setting) bool {
	if line.Name != "loadmodule" {
		return false
	}
	words := moduleWords(line)
	return len(words) > 0 && project.IsLua(words[0])
}

// readModuleFiles reads the Lua files that the settings name, in whatever order they require each other. An error comes with the good
// files.
func readModuleFiles(given []config.Setting) (files moduleFiles, bad error) {
	var list []scripting.ModuleFile
	var lines []config.Setting // the first that names each of them
	var texts []project.File
	files.byWord = map[string]string{}
	for _, line := range given {
		if !namesLua(line) {
			continue
		}
		words := moduleWords(line)
		path, err := filepath.Abs(line.Locate(words[0]))
		i := indexOfFile(list, path) // an option may repeat a line of the configuration file
		if i < 0 {
			var text project.File
			if err == nil {
				text, err = readLibrary(path)
			}
			if err != nil {
				bad = errors.Join(bad, fmt.Errorf("%s: loadmodule: %w", line.Where, err))
				continue
			}
			i = len(list)
			list, lines, texts = append(list, scripting.ModuleFile{Path: path, Source: text.Source}), append(lines, line), append(texts, text)
		}
		files.byWord[words[0]], list[i].Args = path, append(list[i].Args, words[1:]...)
	}
	if len(list) == 0 {
		return files, bad
	}
	good, failed := scripting.ReadModuleFiles(list, sharedBundle)
	for i, f := range list {
		if err := failed[f.Path]; err != nil {
			bad = errors.Join(bad, fmt.Errorf("%s: loadmodule: %w", lines[i].Where, locateFailure(f.Path, texts[i], err)))
		}
	}
	files.list = good
	return files, bad
}

func indexOfFile(list []scripting.ModuleFile, path string) int {
	return slices.IndexFunc(list, func(f scripting.ModuleFile) bool { return f.Path == path })
}

// readLibrary reads a file with its includes.
func readLibrary(path string) (project.File, error) {
	_, file, err := project.ReadFile(path)
	if err == nil && project.LibraryName(file.Source) == "" {
		err = fmt.Errorf("%s is no library: its first line must be #!lua name=NAME", path)
	}
	return file, err
}

// locateFailure adds the file to the error with which it has failed to load, and the original line if the error has one.
func locateFailure(path string, file project.File, err error) error {
	if at, _, ok := project.Locate(file.Path, file.Source, err.Error()); ok {
		return fmt.Errorf("%s does not load: %s", path, file.Relocate(at))
	}
	return fmt.Errorf("%s: %s", path, strings.TrimPrefix(err.Error(), "ERR "))
}

// ModuleLines returns the Arguments with which another server loads the same Lua modules. Call Parameters first.
func (o *Options) ModuleLines() (lines [][]string) {
	for _, f := range o.modules.list {
		lines = append(lines, append([]string{"loadmodule", f.Path}, f.Args...))
	}
	return lines
}

// find returns the file of a loadmodule line, or nil if this process has not read it.
func (files moduleFiles) find(line config.Setting) *scripting.ModuleFile {
	if !namesLua(line) {
		return nil
	}
	word := moduleWords(line)[0]
	i := indexOfFile(files.list, cmp.Or(files.byWord[word], word)) // a line that CONFIG REWRITE has added has the path
	if i < 0 {
		return nil
	}
	return &files.list[i]
}

// give sets the parameters that the arguments of a loadmodule line stand for. It skips a Lua file that has not been read.
func (files moduleFiles) give(line config.Setting, table *command.Table, params *config.Table, log *slog.Logger) error {
	if !namesLua(line) {
		return replaceModule(line, table, params, log)
	}
	f := files.find(line)
	if f == nil {
		return nil
	}
	for pair := range slices.Chunk(moduleWords(line)[1:], 2) {
		p, err := declaredParameter(f, pair[0])
		if err == nil && len(pair) == 1 {
			err = fmt.Errorf("%s needs a value", pair[0])
		}
		if err != nil {
			return fmt.Errorf("%s: loadmodule: %w", line.Where, err)
		}
		value := pair[1]
		if p.Check(value) != nil && p.Check(yesOrNo(value)) == nil {
			value = yesOrNo(value)
		}
		if err := p.Check(value); err != nil {
			return fmt.Errorf("%s: loadmodule: %s: %w", line.Where, pair[0], err)
		}
		if err := params.Give(config.Setting{Name: p.Name, Words: []string{value}, Where: line.Where}); err != nil {
			return err
		}
	}
	return nil
}

// declaredParameter returns the parameter that an argument names, as MAX_SIZE names ring.max-size.
func declaredParameter(f *scripting.ModuleFile, argument string) (command.ModuleParameter, error) {
	if f.Module == "" {
		return command.ModuleParameter{}, fmt.Errorf("the library %s is no module, and takes no arguments", f.Library)
	}
	var names []string
	for _, p := range f.Parameters {
		names = append(names, p.Name[len(f.Module)+1:])
	}
	i := slices.Index(names, strings.ToLower(argument))
	if i < 0 {
		i = slices.IndexFunc(names, func(name string) bool { return letters(name) == letters(argument) })
	}
	if i < 0 {
		return command.ModuleParameter{}, fmt.Errorf("the module %s has no argument %s; it has %s", f.Module, argument,
			cmp.Or(strings.Join(names, ", "), "none"))
	}
	return f.Parameters[i], nil
}

func letters(name string) string {
	return strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(name))
}

// yesOrNo converts the words with which C modules take booleans.
func yesOrNo(value string) string {
	return strings.NewReplacer("true", "yes", "1", "yes", "false", "no", "0", "no").Replace(strings.ToLower(value))
}

// deployModuleFiles deploys the files of a server that shares its libraries with no other.
func (s *Server) deployModuleFiles() (err error) {
	if !s.member.sharesUsers() { // otherwise the leader does this
		s.ownUnit(func() { err = deployFiles(s.scripts, true, s.opts.Log) })
	}
	return err
}

func deployFiles(scripts *scripting.Runtime, alone bool, log *slog.Logger) error {
	paths, err := scripts.DeployModuleFiles(alone)
	for _, path := range paths {
		log.Info("Deployed a new or changed module file", "file", path)
	}
	return err
}

// deployAsLeader runs in a unit when this node begins to lead a group or shard 0.
func deployAsLeader(scripts *scripting.Runtime, log *slog.Logger) {
	if err := deployFiles(scripts, false, log); err != nil {
		log.Error("A changed module file is refused, and the stored module stays", "error", err)
	}
}

// replaceModule accepts a loadmodule line if a bundled module replaces that file, or if there is a reason to ignore it.
func replaceModule(line config.Setting, table *command.Table, params *config.Table, log *slog.Logger) error {
	words := moduleWords(line)
	if len(words) == 0 {
		return fmt.Errorf("%s: loadmodule: wrong number of arguments", line.Where)
	}
	file := strings.ToLower(filepath.Base(words[0]))
	if reason := ignoredModule(file); reason != "" {
		log.Warn("Ignoring a loadmodule line", "file", words[0], "reason", reason)
		return nil
	}
	modules := table.Modules()
	i := slices.IndexFunc(modules, func(m command.Module) bool {
		return slices.ContainsFunc(m.Replaces, func(part string) bool { return strings.Contains(file, part) })
	})
	if i < 0 {
		return fmt.Errorf("%s: loadmodule: native modules are not supported, and nothing built in replaces %s: "+
			"port it to Lua and name that file, see docs/build/replace-a-module.md", line.Where, words[0])
	}
	if err := giveArguments(modules[i], words[1:], line.Where, params, log); err != nil {
		return err
	}
	log.Info("A built-in module replaces this file, which is not loaded", "module", modules[i].Name, "file", words[0])
	return nil
}

// ignoredModule returns why the server starts without a file, or "".
func ignoredModule(file string) string {
	switch {
	case strings.Contains(file, "rediscompat"):
		return "only Redis Stack needs it"
	case strings.Contains(file, "redis_cell"):
		return "CL.THROTTLE is built in"
	case strings.Contains(file, "redisgears"):
		return "Redis Stack loads it by default, but its commands are not supported: see docs/build/triggers.md"
	case strings.Contains(file, "redisgraph"):
		return "Redis Stack 6 loads it by default, but its commands are not supported"
	}
	return ""
}

// giveArguments sets the parameters for which the arguments of a module stand.
func giveArguments(m command.Module, args []string, where string, params *config.Table, log *slog.Logger) error {
	for len(args) > 0 {
		argument := strings.ToLower(args[0])
		name, known := m.Arguments[argument]
		if !known {
			name = parameterOf(m.Name, argument, params)
		}
		if name == "" && !known {
			return fmt.Errorf("%s: loadmodule: the built-in module %s has no argument %s", where, m.Name, args[0])
		}
		value := []string{"yes"}
		if args = args[1:]; argument != "nogc" && argument != "no_mem_pools" { // these two take no value
			if len(args) == 0 {
				return fmt.Errorf("%s: loadmodule: %s needs a value", where, strings.ToUpper(argument))
			}
			value[0], args = args[0], args[1:]
		}
		if name == "" {
			log.Warn("Ignoring an obsolete argument of a module", "module", m.Name, "argument", argument)
			continue
		}
		if _, isBool := params.Find(name).Value.(config.Bool); isBool {
			value[0] = yesOrNo(value[0])
		}
		if err := params.Give(config.Setting{Name: name, Words: value, Where: where}); err != nil {
			return err
		}
	}
	return nil
}

// parameterOf returns the parameter that is named after a module and its argument, as search-min-prefix is after MINPREFIX, or "".
func parameterOf(module, argument string, params *config.Table) string {
	for _, p := range params.All() {
		if letters(p.Name) == letters(module+argument) {
			return p.Name
		}
	}
	return ""
}
