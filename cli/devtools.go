package cli

// This file has what `evald dev` offers besides the functions: the web console, and generated clients.

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/generate"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/project"
)

// devConsolePort avoids 8080 and the like, which the user's own application may be about to listen on.
const devConsolePort = 8379

// openConsole serves the console of s. Only a port that the user has chosen can make it fail.
func (d *dev) openConsole(c *cli.Context, s LocalServer) (stop func(), err error) {
	if c.Bool("no-console") || d.app.LocalConsole == nil {
		return func() {}, nil
	}
	url, stop, err := d.app.LocalConsole(s, c.Int("console-port"))
	if err != nil && c.IsSet("console-port") {
		return nil, fmt.Errorf("--console-port: %w", err)
	}
	if err != nil {
		url, stop, err = d.app.LocalConsole(s, 0)
	}
	if err != nil {
		d.console = "no console: " + err.Error()
		return func() {}, nil
	}
	d.console = "console at " + url
	return stop, nil
}

// generateClients updates the clients that the project's settings list. It shows errors, and keeps the previous file after one.
func (d *dev) generateClients(p *project.Project) {
	fail := func(what string, err error) {
		d.say("%s %s not generated: %s", d.colour.Red("✗"), what, reply.OneLine(err))
	}
	settings, err := readSettings(d.dir)
	var libs []generate.Library
	var skipped strings.Builder
	if err == nil && len(settings.Clients) > 0 {
		libs, err = d.app.describedIn(p, &skipped)
	}
	if err != nil {
		fail("clients", err)
		return
	}
	for _, c := range settings.Clients {
		source, err := generate.Client(c.Language, libs)
		written := false
		if err == nil {
			written, err = updateClient(filepath.Join(d.dir, c.Out), source)
		}
		if err != nil {
			fail(c.Out, err)
		} else if written {
			fmt.Fprint(d.out, skipped.String())
			skipped.Reset()
			d.say("%s %s generated", d.colour.Green("✓"), c.Out)
		}
	}
}

// updateClient replaces a file atomically, unless it has that content already: bundlers and test runners watch it.
func updateClient(path string, source []byte) (written bool, err error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	old, err := os.ReadFile(path)
	first, _, _ := bytes.Cut(old, []byte("\n"))
	switch {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return false, err
	case bytes.Equal(old, source):
		return false, nil
	case len(old) > 0 && !bytes.Contains(first, []byte("evald generate")):
		return false, errors.New("the file exists, and is not a generated client: remove it, or choose another out")
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return false, err
	}
	files.RemoveAbandoned(path)
	err = files.ReplaceShared(path, func(f *os.File) error {
		_, err := f.Write(source)
		return err
	})
	return err == nil, err
}
