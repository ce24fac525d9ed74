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

	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project"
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

// The most words of a comment, and the most commands, in a name.
const nameWords, nameCommands = 6, 4

var (
	commandCall = regexp.MustCompile(`^(?:redis|server)\.p?call ([a-z][\w.]{0,30})$`)
	word        = regexp.MustCompile(`[a-z0-9]{1,20}`)
	notAPurpose = regexp.MustCompile(`keys\[|argv\[|copyright|licen[sc]e|^(\S+\s+){0,2}\S*:$`) // the last is a label, such as "Input:"
	filler      = regexp.MustCompile(`\b(an?|the)\s|(by doing )?the following|as follows|\bi\.e\..*|'s\b`)
	looseEnd    = regexp.MustCompile(`(_(and|or|of|to|in|on|for|from|by|with|if|that|is|it|its))+$`)
)

// describe returns the first words of a script's comment, or else its first commands.
func describe(source string) string {
	purpose := strings.ToLower(luasource.HeadingOf(source).Purpose)
	words := word.FindAllString(filler.ReplaceAllString(purpose, " "), nameWords)
	if len(words) > 0 && !notAPurpose.MatchString(purpose) {
		return looseEnd.ReplaceAllString(strings.Join(words, "_"), "")
	}
	tree, err := syntax.Parse(source, "@user_script")
	if err != nil {
		return "script"
	}
	// Functions count last: they are often helpers that a loader has inserted into many scripts.
	return cmp.Or(firstCommands(tree.Main.Body, false), firstCommands(tree.Main.Body, true), "script")
}

// firstCommands joins the first commands that code calls, also through an alias such as "local rcall = redis.call".
func firstCommands(code []syntax.Stat, inFunctions bool) string {
	var names []string
	syntax.WalkAll(code, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok && len(call.Args) > 0 {
			if name, ok := call.Args[0].(*syntax.String); ok {
				m := commandCall.FindStringSubmatch(syntax.Path(call.Func) + " " + strings.ToLower(name.Value))
				if m != nil && len(names) < nameCommands && !slices.Contains(names, m[1]) {
					names = append(names, m[1])
				}
			}
		}
		_, isFunction := n.(*syntax.Function)
		return inFunctions || !isFunction
	})
	return strings.Join(names, "_")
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
