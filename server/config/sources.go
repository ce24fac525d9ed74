package config

// This file combines the configuration file, the files that it includes, and options. It runs at start.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/quote"
)

// Deleted is the only rule of a "user" line that cancels the line of an included file.
const Deleted = "deleted"

// A rank says where a setting comes from. It decides between two lines that define the same user.
type rank uint8

const (
	fromInclude rank = iota // a file that the main file includes
	fromMainFile
	fromOption // also standard input, and the files that these include
)

type rankedSetting struct {
	Setting
	rank rank
}

// Sources is the configuration that a server starts with. Add the main file first, and the strongest option last.
// An error names every bad line; the good ones are added all the same.
type Sources struct {
	settings []rankedSetting
	dir      string                 // of the last "dir" line
	included map[string][][]Setting // by the argument of the main file's includes: what each such line has read

	optionIncludes []string // the absolute names that options include. A rewrite adds them to the main file, so included has them too
	relative       int      // counts the includes with a relative name
}

// AddFile reads the main configuration file.
func (s *Sources) AddFile(path string) error { return s.readFile(path, fromMainFile, nil) }

// AddText reads options in redis.conf syntax. source says in errors where they come from.
func (s *Sources) AddText(text, source string) error { return s.parse(text, source, fromOption, nil) }

// AddOption adds one option.
func (s *Sources) AddOption(option Setting) error { return s.add(option, fromOption, nil) }

// Settings returns the lines in order, with the content of included files in place of each "include".
//
// CONFIG REWRITE repeats options in the main file, and overrides included files there. So a user's line replaces an earlier one
// of a lower rank, and a rename that repeats one of a lower rank is left out.
func (s *Sources) Settings() (list []Setting) {
	users, renames, dropped := map[string]int{}, map[string]rank{}, map[int]bool{}
	for i, v := range s.settings {
		switch words := v.Arguments(); {
		case v.Name == "user" && len(words) > 0:
			earlier, defined := users[words[0]]
			if defined && s.settings[earlier].rank < v.rank {
				dropped[earlier], defined = true, false
			}
			users[words[0]] = i
			dropped[i] = !defined && words[0] != "default" && slices.Equal(words[1:], []string{Deleted})
		case v.Name == "rename-command":
			key := strings.ToLower(strings.TrimSpace(strings.Join(words, " ")))
			earlier, seen := renames[key]
			renames[key], dropped[i] = v.rank, seen && earlier < v.rank
		}
	}
	for i, v := range s.settings {
		if !dropped[i] {
			list = append(list, v.Setting)
		}
	}
	return list
}

// Arguments returns the words of a setting that takes several. They may all come in one string, as in --save "900 1".
// Quotes in that string work as in a file, except where the words are passwords, keys or names that may contain quotes.
func (v Setting) Arguments() []string {
	if len(v.Words) != 1 {
		return v.Words
	}
	words, ok := quote.Words(v.Words[0])
	if !ok || v.Name == "user" || v.takesNames() {
		return strings.Fields(v.Words[0])
	}
	return words
}

// readFile reads one file. outer has the files that include it, the outermost first.
func (s *Sources) readFile(path string, r rank, outer []string) error {
	if slices.Contains(outer, path) {
		return fmt.Errorf("configuration file %s includes itself", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("configuration file %s: %w", path, errors.Unwrap(err))
	}
	return s.parse(string(text), "configuration file "+path, r, append(outer, path))
}

// parse reads the lines of source, which the files in within include or are.
func (s *Sources) parse(text, source string, r rank, within []string) error {
	lines, err := splitLines(text)
	if err := cmp.Or(err, textfile.CheckKeywords(lines)); err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	var errs []error
	for i, line := range lines {
		v, err := parseLine(line, fmt.Sprintf("%s, line %d", source, i+1))
		if v.Name != "" {
			err = s.add(v, r, within)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (s *Sources) add(v Setting, r rank, within []string) error {
	if v.Name == "dir" && len(v.Words) == 1 {
		s.dir = v.Words[0]
	}
	if v.Name == "loadmodule" {
		v.dir = s.dir
	}
	switch {
	case v.Name != "include":
		s.settings = append(s.settings, rankedSetting{v, r})
		return nil
	case len(v.Words) != 1:
		return fmt.Errorf("%s: include: %w", v.Where, errWords)
	}
	return s.include(v, r, within)
}

// include reads the files that an "include" line names.
func (s *Sources) include(v Setting, r rank, within []string) error {
	name, paths, err := s.locate(v.Words[0])
	if err != nil {
		return fmt.Errorf("%s: include: %w", v.Where, err)
	}
	if !filepath.IsAbs(v.Words[0]) {
		s.relative++
	}
	first, relative, inner := len(s.settings), s.relative, r
	if r == fromMainFile {
		inner = fromInclude
	}
	for _, path := range paths {
		if bad := s.readFile(path, inner, within); bad != nil {
			err = errors.Join(err, fmt.Errorf("%s: include: %w", v.Where, bad))
		}
	}
	// The main file can take over an option's include if that means the same there: no pipe, and no relative includes within.
	absolute, absErr := filepath.Abs(name)
	lasting := absErr == nil && s.relative == relative && !strings.HasPrefix(absolute, "/dev/fd/") && absolute != "/dev/stdin" &&
		!strings.HasPrefix(absolute, "/proc/")
	if r == fromMainFile {
		s.remember(v.Words[0], first)
	} else if r == fromOption && len(within) == 0 && lasting {
		s.optionIncludes = append(s.optionIncludes, absolute)
		s.remember(absolute, first)
	}
	return err
}

// remember notes that including name has read the settings from index first on.
func (s *Sources) remember(name string, first int) {
	var read []Setting
	for _, v := range s.settings[first:] {
		read = append(read, v.Setting)
	}
	if s.included == nil {
		s.included = map[string][][]Setting{}
	}
	s.included[name] = append(s.included[name], read)
}

// locate returns one file that must exist, or any number that match a pattern. A relative name starts in the last "dir" so far,
// as in Redis. If nothing is there, it starts in the working directory, which configurations for 0.5.0 rely on.
// resolved is the name or pattern as seen from the working directory.
func (s *Sources) locate(name string) (resolved string, paths []string, err error) {
	if strings.ContainsAny(name, "*?[") {
		dir := prefixFor(s.dir, name)
		literal := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(dir)
		resolved = filepath.Clean(literal + name)
		if paths, err = filepath.Glob(resolved); dir == "" || len(paths) == 0 {
			resolved = name
			paths, err = filepath.Glob(name)
		}
		return resolved, paths, err
	}
	resolved = locateFile(s.dir, name)
	return resolved, []string{resolved}, nil
}

// Locate returns the file that a word of a "loadmodule" line names, by the rule for "include".
func (v Setting) Locate(name string) string { return locateFile(v.dir, name) }

// prefixFor returns what precedes a name that starts in dir.
func prefixFor(dir, name string) string {
	if dir == "" || filepath.IsAbs(name) {
		return ""
	}
	if target, err := filepath.EvalSymlinks(dir); err == nil { // ".." leads to the parent of a link's target
		dir = target
	}
	return dir + "/"
}

func locateFile(dir, name string) string {
	dir = prefixFor(dir, name)
	missing := func(path string) bool {
		_, err := os.Lstat(path)
		return errors.Is(err, fs.ErrNotExist)
	}
	if missing(dir+name) && !missing(name) {
		return name
	}
	return dir + name
}
