package cli

// This file reads the workload of `evald bench` from its flags and Lua files.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/project"
)

// benchWorkload sets the workload of o. server has the headers of functions that no --library has, and may be nil.
func (a *App) benchWorkload(c *cli.Context, o *bench.Options, server *endpoint) (err error) {
	if s := c.String("pattern"); s != "" {
		o.Patterns = strings.Split(s, ",")
	}
	for name, source := range map[string]*string{"setup": &o.Setup, "teardown": &o.Teardown} {
		if !c.IsSet(name) {
			continue
		}
		if *source, err = a.benchScript(c.String(name)); err != nil {
			return fmt.Errorf("--%s: %w", name, err)
		}
	}
	libraries := repeated(c, "library")
	if c.IsSet("function") { // then --script can only mean the function's library
		libraries = append(libraries, repeated(c, "script")...)
	}
	for _, path := range libraries {
		lib, err := a.benchLibrary(path)
		if err != nil {
			return err
		}
		o.Libraries = append(o.Libraries, lib)
	}
	headers := benchHeaders{c.Context, o.Libraries, server}
	for _, line := range repeated(c, "command") {
		call, err := a.parseBenchCommand(line)
		if err == nil {
			call, err = headers.byName(call)
		}
		if err != nil {
			return fmt.Errorf("--command %q: %w", line, err)
		}
		o.Calls = append(o.Calls, call)
	}
	if err := a.benchTarget(c, o, headers); err != nil {
		return err
	}
	switch {
	case len(o.Calls) == 0 && len(libraries) > 0 && !c.IsSet("monitor"):
		return errors.New("--library requires --function, --command or a Lua file")
	case len(o.Calls) > 0 && o.EvalSHA:
		return errors.New("--evalsha applies only to --pattern")
	}
	return nil
}

// benchTarget handles --script and --function, with their --keys and --args.
func (a *App) benchTarget(c *cli.Context, o *bench.Options, headers benchHeaders) error {
	scripts, functions := repeated(c, "script"), repeated(c, "function")
	if len(functions) == 0 && !slices.ContainsFunc(scripts, namesFile) {
		if c.IsSet("keys") || c.IsSet("args") {
			return errors.New("--keys and --args require --script FILE or --function")
		}
		if s := c.String("script"); s != "" {
			o.Workloads = strings.Split(s, ",")
		}
		return noArgs(c)
	}
	if len(scripts) > 1 || len(functions) > 1 {
		return errors.New("to mix scripts or functions, repeat --command with EVAL FILE.lua or FCALL")
	}
	if c.IsSet("key") && !c.IsSet("cert") {
		return errors.New("--key is the TLS private key: use --keys for key templates")
	}
	keys, keysErr := reply.Words(strings.Join(repeated(c, "keys"), " "))
	args, err := reply.Words(strings.Join(repeated(c, "args"), " "))
	if keysErr != nil || err != nil {
		return errors.New("unbalanced quotes in --keys or --args")
	}
	call := bench.Call{Args: slices.Concat([]string{strconv.Itoa(len(keys))}, keys, args)}
	if c.Args().Present() {
		if call.Args = c.Args().Slice(); !allNamed(call.Args) {
			return fmt.Errorf("unexpected arguments %q: want NAME=VALUE, or --keys and --args", call.Args)
		}
		if len(keys)+len(args) > 0 {
			return errors.New("NAME=VALUE cannot be combined with --keys or --args")
		}
	}
	if len(functions) > 0 {
		call.Name, call.Args = functions[0], append([]string{"FCALL", functions[0]}, call.Args...)
	} else {
		call.Name = filepath.Base(scripts[0])
		call.Script, err = a.benchScript(scripts[0])
	}
	if err == nil && len(keys) == 0 && allNamed(args) {
		call, err = headers.byNameIfDeclared(call, args)
	} else if err == nil {
		call, err = headers.byName(call)
	}
	o.Calls = append(o.Calls, call)
	return err
}

// benchLibrary reads a file that must be a library.
func (a *App) benchLibrary(path string) (bench.Library, error) {
	source, err := a.readSource(path)
	if err == nil && project.LibraryName(source) == "" {
		err = fmt.Errorf("%s is not a function library: it must begin with #!lua name=NAME", path)
	}
	return bench.Library{Name: project.LibraryName(source), Source: source}, err
}

// namesFile reports whether a value of --script is a file. Built-in names take precedence.
func namesFile(s string) bool {
	_, err := os.Stat(s)
	return strings.ContainsAny(s, "./") || err == nil && s != "all" && s != "recipes" && !slices.Contains(bench.Names(), s)
}

// parseBenchCommand parses "[WEIGHT] COMMAND ARG...".
func (a *App) parseBenchCommand(line string) (call bench.Call, err error) {
	words, err := reply.Words(line)
	if err != nil {
		return call, errors.New("unbalanced quotes")
	}
	if len(words) > 0 && strings.IndexAny(words[0], "-.0123456789") == 0 {
		call.Weight, err = strconv.Atoi(words[0])
		if err != nil || call.Weight < 1 {
			return call, errors.New("the weight must be a positive integer")
		}
		words = words[1:]
	}
	if len(words) == 0 {
		return call, errors.New("missing command")
	}
	call.Name, call.Args = fmt.Sprintf("%.40s", reply.Line(words[:min(2, len(words))])), words
	if len(words) > 1 && strings.EqualFold(words[0], "EVAL") && project.IsLua(words[1]) {
		if len(words) == 2 {
			return call, errors.New("missing number of keys")
		}
		call.Name, call.Args = filepath.Base(words[1]), words[2:]
		call.Script, err = a.benchScript(words[1])
	}
	return call, err
}

// benchScript reads a file that must be a script.
func (a *App) benchScript(path string) (string, error) {
	source, err := a.readSource(path)
	switch {
	case err != nil:
		return "", err
	case strings.TrimSpace(source) == "":
		return "", fmt.Errorf("%s is empty", path)
	case project.LibraryName(source) != "":
		return "", fmt.Errorf("%s is a function library, not a script: use --library and --function", path)
	}
	return source, nil
}
