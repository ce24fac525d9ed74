package server

// The loadmodule lines of a configuration. They are read at start, and no file is ever loaded.

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/config"
)

// loadModule accepts a loadmodule line if a bundled module replaces that file, or if there is a reason to ignore it.
func loadModule(line config.Setting, table *command.Table, params *config.Table, log *slog.Logger) error {
	words := line.Words
	if len(words) == 1 && line.Where == config.Option {
		words = strings.Fields(words[0])
	}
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
			"write the module in Lua, see docs/build/modules.md", line.Where, words[0])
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
			value[0] = strings.NewReplacer("true", "yes", "1", "yes", "false", "no", "0", "no").Replace(strings.ToLower(value[0]))
		}
		if err := params.Give(config.Setting{Name: name, Words: value, Where: where}); err != nil {
			return err
		}
	}
	return nil
}

// parameterOf returns the parameter that is named after a module and its argument, as search-min-prefix is after MINPREFIX, or "".
func parameterOf(module, argument string, params *config.Table) string {
	letters := strings.NewReplacer("-", "", "_", "")
	for _, p := range params.All() {
		if letters.Replace(p.Name) == letters.Replace(module+argument) {
			return p.Name
		}
	}
	return ""
}
