package project

// This file makes new projects.

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

//go:embed template module
var template embed.FS

var libraryNames = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// Create makes a folder with a function, a test and a README, and returns their paths. The folder's name becomes that of the
// library. An existing folder is refused.
func Create(dir string) (files []string, err error) { return create(dir, "template") }

// CreateModule is Create for a module with a data type and commands.
func CreateModule(dir string) (files []string, err error) { return create(dir, "module") }

func create(dir, from string) (files []string, err error) {
	name := filepath.Base(dir)
	if !libraryNames.MatchString(name) {
		return nil, fmt.Errorf("%q is not a valid library name: use letters, digits and _", name)
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o755); errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%s already exists", dir)
	} else if err != nil {
		return nil, err
	}
	entries, err := template.ReadDir(from)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		text, err := template.ReadFile(from + "/" + e.Name())
		if err != nil {
			return nil, err
		}
		file := filepath.Join(dir, strings.ReplaceAll(e.Name(), "NAME", name))
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(string(text), "NAME", name)), 0o644); err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
