package cli

// This file reads projects and their settings.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evald/evald/cli/generate"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/project/projectfile"
)

// readProject is project.Read, and shows the warnings.
func (a *App) readProject(dir string) (*project.Project, error) {
	p, err := project.Read(dir)
	a.warnOfSettings(p)
	return p, err
}

// readProjectFile is project.ReadFile, and shows the warnings.
func (a *App) readProjectFile(name string) (*project.Project, project.File, error) {
	p, f, err := project.ReadFile(name)
	a.warnOfSettings(p)
	return p, f, err
}

// readSource is project.ReadSource, and shows the warnings.
func (a *App) readSource(name string) (string, error) {
	_, f, err := a.readProjectFile(name)
	return f.Source, err
}

// warnOfSettings shows each warning once, although a command may read a project many times. p may be nil.
func (a *App) warnOfSettings(p *project.Project) {
	if p == nil {
		return
	}
	for _, warning := range p.Warnings {
		if _, shown := a.warned.LoadOrStore(warning, true); !shown {
			fmt.Fprintln(a.Err, "warning:", warning)
		}
	}
}

// projectSettings is the content of project.SettingsFile.
type projectSettings struct{ projectfile.Settings }

// readSettings returns the defaults if the directory has no settings file. An error names the file.
func readSettings(dir string) (projectSettings, error) {
	s, path := projectSettings{}, filepath.Join(dir, project.SettingsFile)
	text, err := textfile.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	if err = s.Decode(text); err == nil {
		err = s.validate()
	}
	if err != nil {
		return s, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

func (s *projectSettings) validate() error {
	for i, c := range s.Clients {
		switch {
		case !slices.Contains(generate.Languages(), c.Language):
			return fmt.Errorf("client %d has the language %q: want one of %s", i+1, c.Language, strings.Join(generate.Languages(), ", "))
		case c.Out == "" || filepath.IsAbs(c.Out) || project.IsLua(c.Out):
			return fmt.Errorf("client %d has the out %q: want the path of a %s file, relative to the project", i+1, c.Out, c.Language)
		case slices.ContainsFunc(s.Clients[:i], func(o projectfile.Client) bool { return filepath.Clean(o.Out) == filepath.Clean(c.Out) }):
			return fmt.Errorf("two clients have the out %q", c.Out)
		}
	}
	return nil
}
