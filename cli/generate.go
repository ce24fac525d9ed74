package cli

// This file has `evald generate`, which writes typed clients.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/generate"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripts"
)

func (a *App) generateCommand() *cli.Command {
	return &cli.Command{
		Name:      "generate",
		Usage:     "generate a typed client for a directory's functions and module commands",
		ArgsUsage: strings.Join(generate.Languages(), "|") + " [DIR]",
		Description: "Without a directory, generates a client for the pattern library. A header declares the keys, arguments\n" +
			"and reply; `evald scripts show lock_acquire` prints an example. A module's command needs no header: its syntax\n" +
			"gives the arguments, and a header may declare the reply.",
		Flags: []cli.Flag{&cli.StringFlag{Name: "out", Usage: "write to `FILE` instead of standard output"}},
		Action: func(c *cli.Context) error {
			args := c.Args().Slice()
			if len(args) < 1 || len(args) > 2 {
				return fmt.Errorf("generate takes a language (%s) and a directory", strings.Join(generate.Languages(), ", "))
			}
			libs, err := a.described(args[1:])
			if err != nil {
				return err
			}
			client, err := generate.Client(args[0], libs)
			if err != nil {
				return err
			}
			if file := c.String("out"); file != "" {
				return os.WriteFile(file, client, 0o644)
			}
			_, err = a.data.Write(client)
			return err
		},
	}
}

// described returns the libraries of a folder, or of the pattern library without one. What gets no call is
// named on standard error.
func (a *App) described(dir []string) ([]generate.Library, error) {
	if len(dir) == 0 {
		return generate.Bundled(), nil
	}
	p, err := a.readProject(dir[0])
	if err != nil {
		return nil, err
	}
	return a.describedIn(p, a.Err)
}

// describedIn returns the libraries of a project. It loads them to learn what they register, and names on skipped what gets no call.
func (a *App) describedIn(p *project.Project, skipped io.Writer) ([]generate.Library, error) {
	var libs []generate.Library
	sources := map[string]string{}
	for _, lib := range p.Libraries {
		sources[lib.Name] = lib.Source
	}
	registered := a.readRegistered(sources)
	for _, lib := range p.Libraries {
		skip := func(what, why string) {
			fmt.Fprintf(skipped, "%s: skipping %s: %s\n", filepath.Join(p.Dir, lib.Path), what, why)
		}
		described, loaded := generate.Library{Name: lib.Name}, registered[lib.Name]
		var err error
		if described.Functions, err = describedFunctions(lib.Source, loaded, skip); err == nil {
			described.Commands, err = describedCommands(loaded, skip)
		}
		if err != nil {
			return nil, inOriginal(p.Dir, lib, err)
		}
		if len(described.Functions)+len(described.Commands) > 0 {
			libs = append(libs, described)
		}
	}
	if len(libs) == 0 {
		return nil, errors.New("found no command of a module, and no function in " + p.Dir + " has a header with @reply")
	}
	return libs, nil
}

// describedFunctions returns the headers of a library's functions. Those of a library that does not load are taken on trust: it may
// require one that is deployed from elsewhere. An error begins with its line.
func describedFunctions(source string, lib scripting.Registered, skip func(what, why string)) (functions []scripts.Pattern, _ error) {
	headers, bare, err := check.Headers(source)
	if err != nil {
		return nil, err
	}
	exists, described := map[string]bool{}, map[string]bool{}
	for _, f := range lib.Functions {
		exists[strings.ToLower(f.Name)] = true
	}
	for _, h := range headers {
		switch err := headerError(source, h); {
		case err != nil:
			return nil, err
		case lib.Err == nil && !exists[strings.ToLower(h.Name)]:
			skip(h.Name, "the library registers no such function")
		case len(h.Reply.Values) == 0:
			bare = append(bare, h.Name)
		default:
			functions, described[strings.ToLower(h.Name)] = append(functions, h.Pattern), true
		}
	}
	if lib.Err == nil {
		bare = nil
		for _, f := range lib.Functions {
			if !described[strings.ToLower(f.Name)] {
				bare = append(bare, f.Name)
			}
		}
	}
	for _, name := range bare {
		skip(name, "it has no header with -- @reply NAME (TYPE)")
	}
	return functions, nil
}

// describedCommands returns the commands of a library's module. An error begins with its line.
func describedCommands(lib scripting.Registered, skip func(what, why string)) (commands []generate.Command, _ error) {
	if lib.Err != nil {
		skip("any commands", "the library does not load: "+loadFailure(lib.Err))
	}
	if len(lib.Commands) == 0 {
		return nil, nil
	}
	headerAt := check.CommandHeaders(lib.Source)
	for _, registered := range lib.Commands {
		if registered.Terms == nil {
			skip(registered.Name, "redis.register_command gives its arguments no types: declare it with module.command")
			continue
		}
		header := headerAt(registered.Lines)
		if header != nil {
			named := *header
			named.Name = registered.Name
			if err := headerError(lib.Source, named); err != nil {
				return nil, err
			}
		}
		if c := generate.NewCommand(registered, header); c.Obstacle() != "" {
			skip(registered.Name, c.Obstacle())
		} else {
			commands = append(commands, c)
		}
	}
	return commands, nil
}

// headerError returns why no client can be made from a header, or nil.
func headerError(source string, h scripts.Header) error {
	switch {
	case len(h.Problems) > 0:
		return h.Problems[0]
	case len(h.Reply.Values) > 0 && generate.NotUTF8(h.Pattern) != "":
		return encodingError(source, h)
	}
	return nil
}

// encodingError returns the error for a header with a text that is not UTF-8.
func encodingError(source string, h scripts.Header) error {
	word, lines, line := generate.NotUTF8(h.Pattern), strings.Split(source, "\n"), h.Line
	for line > 1 && strings.HasPrefix(strings.TrimSpace(lines[line-2]), "--") { // the description comes before the fields
		line--
	}
	line += max(0, slices.IndexFunc(lines[line-1:], func(s string) bool { return strings.Contains(s, word) }))
	return scripts.HeaderError{Line: line, Text: fmt.Sprintf("%q in the header of %s is not UTF-8: save the file as UTF-8", word, h.Name)}
}

// inOriginal puts the original file before an error of check.Headers, which begins with a line of the flattened source.
func inOriginal(dir string, lib project.File, err error) error {
	number, text, _ := strings.Cut(err.Error(), ":")
	flat, _ := strconv.Atoi(number)
	file, line := sourceIn(dir, lib).file.Origin(flat)
	return fmt.Errorf("%s:%d:%s", file, line, text)
}
