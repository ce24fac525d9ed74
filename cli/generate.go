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
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripts"
)

func (a *App) generateCommand() *cli.Command {
	return &cli.Command{
		Name:      "generate",
		Usage:     "generate a typed client from the header comments of a directory's functions",
		ArgsUsage: strings.Join(generate.Languages(), "|") + " [DIR]",
		Description: "Without a directory, generates a client for the pattern library. A header declares the keys, arguments\n" +
			"and reply; `evald scripts show lock_acquire` prints an example.",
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

// described returns the libraries of a folder, or of the pattern library without one. Functions without a comment are
// named on standard error.
func (a *App) described(dir []string) ([]generate.Library, error) {
	if len(dir) == 0 {
		return generate.Bundled(), nil
	}
	p, err := a.readProject(dir[0])
	if err != nil {
		return nil, err
	}
	return describedIn(p, a.Err)
}

// describedIn returns the libraries of a project, and names the functions without a header on skipped.
func describedIn(p *project.Project, skipped io.Writer) ([]generate.Library, error) {
	var libs []generate.Library
	for _, lib := range p.Libraries {
		file := filepath.Join(p.Dir, lib.Path)
		headers, bare, err := check.Headers(lib.Source)
		if err != nil {
			return nil, inOriginal(p.Dir, lib, err)
		}
		var functions []scripts.Pattern
		for _, h := range headers {
			switch {
			case len(h.Problems) > 0:
				return nil, inOriginal(p.Dir, lib, h.Problems[0])
			case len(h.Reply.Values) == 0:
				bare = append(bare, h.Name)
			case generate.NotUTF8(h.Pattern) != "":
				return nil, inOriginal(p.Dir, lib, encodingError(lib.Source, h))
			default:
				functions = append(functions, h.Pattern)
			}
		}
		for _, name := range bare {
			fmt.Fprintf(skipped, "%s: skipping %s: it has no header with -- @reply NAME (TYPE)\n", file, name)
		}
		if len(functions) > 0 {
			libs = append(libs, generate.Library{Name: lib.Name, Functions: functions})
		}
	}
	if len(libs) == 0 {
		return nil, errors.New("no function in " + p.Dir + " has a header with @reply")
	}
	return libs, nil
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
