package project

// This file has the setting exclude.

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evald/evald/internal/textfile"
)

// exclusions has patterns, each split at its slashes.
type exclusions [][]string

// readExclusions leaves the errors of settings that do not mention exclude to readPrelude.
func readExclusions(dir string, fsys fs.FS) (list exclusions, err error) {
	settings, text, err := readSettings(dir, fsys)
	if err != nil && strings.Contains(strings.ToLower(text), "exclude") {
		return nil, err
	}
	file := filepath.Join(dir, SettingsFile)
	for _, given := range settings.Exclude {
		pattern := strings.TrimSuffix(strings.ReplaceAll(given, `\`, "/"), "/")
		clean := strings.TrimPrefix(path.Clean(pattern), "/")
		if _, err := path.Match(clean, ""); err != nil || !fs.ValidPath(clean) || clean == "." || clean[0] == '!' {
			err := fmt.Errorf(`%s: exclude has %q: want a pattern within the project, such as "vendor" or "templates/*.lua"`, file, given)
			return nil, textfile.ErrorAt(file, 0, err)
		}
		if !strings.Contains(pattern, "/") {
			clean = "**/" + clean
		}
		list = append(list, strings.Split(clean, "/"))
	}
	return list, nil
}

// has reports whether a file or directory is excluded. name starts at the project's root.
func (e exclusions) has(name string) bool {
	return name != "." && slices.ContainsFunc(e, func(pattern []string) bool { return matches(pattern, strings.Split(name, "/")) })
}

func matches(pattern, name []string) bool {
	if len(pattern) == 0 || len(name) == 0 {
		return len(pattern) == len(name)
	}
	if pattern[0] == "**" {
		return len(pattern) == 1 || matches(pattern[1:], name) || matches(pattern, name[1:])
	}
	ok, _ := path.Match(pattern[0], name[0])
	return ok && matches(pattern[1:], name[1:])
}
