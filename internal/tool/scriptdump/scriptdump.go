// Package scriptdump names the scripts that a server has seen, and writes them into a project's directory byte for byte.
package scriptdump

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/internal/base/textfile"
	"github.com/evald/evald/internal/lua/luasource"
	"github.com/evald/evald/project"
	"github.com/evald/evald/scripting/lua/syntax"
)

// Script is the text of an EVAL.
type Script struct {
	Source   string
	Name     string // that the server has for it, or ""
	Deployed int    // unix time, or 0
}

// SHA1 returns the name by which EVALSHA knows the script.
func (s Script) SHA1() string { return project.File{Source: s.Source}.SHA1() }

// Validate returns why no server can have run the script. A log has such scripts too.
func (s Script) Validate() error {
	if project.LibraryName(s.Source) != "" {
		return errors.New("it is a function library")
	}
	_, err := syntax.Parse(s.Source, "@user_script")
	return err
}

const nameWords = 4

var (
	commandCall = regexp.MustCompile(`\b(?:redis|server)\.p?call\s*\(\s*['"]([a-z][\w.]{0,30})['"]`)
	word        = regexp.MustCompile(`[a-z0-9]{1,20}`)
	notAPurpose = regexp.MustCompile(`keys\[|argv\[|copyright|licen[sc]e|:$`)
)

// describe returns the first words of a script's comment, or else its first commands.
func describe(source string) string {
	purpose := strings.ToLower(luasource.HeadingOf(source).Purpose)
	words := word.FindAllString(purpose, nameWords)
	if len(words) > 0 && !notAPurpose.MatchString(purpose) {
		return strings.Join(words, "_")
	}
	words = nil
	for _, m := range commandCall.FindAllStringSubmatch(strings.ToLower(source), -1) {
		if len(words) < nameWords && !slices.Contains(words, m[1]) {
			words = append(words, m[1])
		}
	}
	return cmp.Or(strings.Join(words, "_"), "script")
}

// Paths returns the file names for a script, best first. They depend on nothing but the script. Those that end in its SHA1 make
// package project read it verbatim. withPrelude says whether the directory has a prelude.
func (s Script) Paths(withPrelude bool) (list []string) {
	name := cmp.Or(s.Name, luasource.HeadingOf(s.Source).Name)
	if !luasource.ValidName(name) {
		name = describe(s.Source)
	} else {
		name = strings.ReplaceAll(name, ":", "_")
		special := func(part string) bool { return project.Skips(part) || part == "includes" || project.IsLua(part) }
		if name == "." || !fs.ValidPath(name) || slices.ContainsFunc(strings.Split(name, "/"), special) {
			name = strings.NewReplacer("/", "_", ".", "_").Replace(name)
		}
		_, err := project.Decode(name, []byte(s.Source))
		if err == nil && !withPrelude && !project.IsTest(name+".lua") && !luasource.HasIncludes(textfile.ToLF(s.Source)) {
			list = append(list, name+".lua")
		}
	}
	return append(list, name+"_"+s.SHA1()[:8]+".lua", name+"_"+s.SHA1()+".lua")
}

// Sort orders scripts by file name. Of the versions of a name, the last deployed comes first, and so gets the plain name.
func Sort(scripts []Script) {
	paths := map[Script]string{}
	for _, s := range scripts {
		paths[s] = s.Paths(false)[0]
	}
	slices.SortFunc(scripts, func(a, b Script) int {
		return cmp.Or(strings.Compare(paths[a], paths[b]), b.Deployed-a.Deployed, strings.Compare(a.Source, b.Source))
	})
}

// Write stores the script under the first of its paths that is free or already has it. It never changes an existing file.
func (s Script) Write(dir *os.Root, withPrelude bool) (name string, created bool, err error) {
	for _, name = range s.Paths(withPrelude) {
		if old, err := dir.ReadFile(name); err == nil && string(old) == s.Source {
			return name, false, nil
		}
		if err := dir.MkdirAll(path.Dir(name), 0o755); err != nil {
			return "", false, err
		}
		f, err := dir.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if errors.Is(err, fs.ErrExist) {
			continue
		} else if err != nil {
			return "", false, err
		}
		_, err = f.WriteString(s.Source)
		if err = cmp.Or(err, f.Close()); err != nil {
			return "", false, errors.Join(err, dir.Remove(name))
		}
		return name, true, nil
	}
	return "", false, fmt.Errorf("%s has another text: rename it", name)
}
