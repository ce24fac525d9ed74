// Package check finds mistakes in scripts and functions without running them: misspelt names, wrong numbers of arguments,
// commands that do not exist, keys that are not declared. It reports what it can be sure of, and nothing else.
//
//	checker := check.New(server.Commands())
//	for _, f := range checker.Source(check.KindOf("coupons.lua", source), source) {
//		fmt.Printf("coupons.lua:%d:%d: %s (%s)\n", f.Line, f.Column, f.Text, f.Rule)
//	}
//
// A comment switches rules off, for the line that it stands on or, if it has a line of its own, for the next one:
//
//	redis.call('GET', 'config') -- check: ignore keys
//
// With "ignore-file" in place of "ignore" it is the whole file.
package check

import (
	"cmp"
	"errors"
	"slices"
	"sort"
	"strings"
	"sync"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/types"
)

// Finding is one mistake.
type Finding struct {
	Line, Column int // from 1, in bytes
	Rule         string
	Text         string // what is wrong and what to do
	// Extension marks what is no mistake on evald: the source uses something that Redis 7.0 does not have.
	Extension bool
	// Warning marks code that works, but probably not as its author expects. It fails no check or deployment.
	Warning bool
}

// extension is the rule whose findings are no mistakes on evald.
const extension = "redis"

// guarded is the rule for what would be an error, if a feature test or pcall did not keep it from failing.
const guarded = "guarded"

// Rules returns the name of each rule, with what it finds.
func Rules() map[string]string {
	return map[string]string{
		"syntax":          "syntax errors",
		"undefined":       "undefined names",
		"nil-field":       "fields that do not exist, where reading nil is no error",
		guarded:           "errors that a feature test or pcall may keep from failing",
		"extra-arguments": "arguments that a function ignores, and parameters that it never gets",
		"order":           "parameters and variables that have the name of another argument or column than they receive",
		"require":         "required libraries that do not exist",
		"load":            "libraries that a server refuses to load",
		"global":          "assignments to globals, which are read-only",
		"unused":          "unused local variables and functions",
		"arguments":       "calls with too few or too many arguments",
		"unreachable":     "unreachable code",
		"command":         "unknown or misused commands",
		"callback":        "calls that are not allowed in the kind of callback that makes them",
		"keys":            "undeclared keys",
		"key-slot":        "key templates of one function that can be in different slots",
		"key-overlap":     "key templates in which an argument can name another template's key",
		"key-encoding":    "key templates that percent-encode a name which the client packages or other templates do not",
		"owner-keys":      "functions that run as their owner, and use keys without a template",
		"header":          "keys and arguments missing from the function's header",
		"header-syntax":   "headers that the other tools cannot read",
		mismatch:          "defaults, fractions and 64-bit integers that a header promises and the code does not deliver",
		"scan":            "scans of the whole keyspace",
		"compare":         "ordering of an argument string and a number",
		"condition":       "tests and comparisons that are always or never true",
		"index":           "keys and arguments read at an index below 1",
		"flag":            "unknown flags and shebang options",
		"rollback":        "errors that are returned after a write, which the flag rollback does not undo",
		extension:         "features that Redis 7.0 lacks",
		"forward":         "replies of redis.call that a module's command returns, which changes them",
		"unpack":          "unpack of a reply or of arguments without a limit",
		"missing":         "arithmetic, concatenation and ordering on a reply that may be missing",
		"nil-element":     "elements of HMGET, MGET and ZMSCORE compared with nil",
		"status":          "status replies compared with a string",
		"no-return":       "error and status replies that are built but not returned",
		"key-prefix":      "undeclared keys that start with an argument and end with a computed value",
		"ignore":          "ignore comments that name an unknown rule",
	}
}

// Severity returns a rule's default severity: "error" or "warning". An error fails on the server when its code runs, or leaves a hole
// in a function's permissions.
func Severity(rule string) string {
	failing := []string{"syntax", "undefined", "require", "load", "global", "arguments", "command", "callback", "compare", "flag",
		"owner-keys", extension}
	if !slices.Contains(failing, rule) {
		return "warning"
	}
	return "error"
}

// Advisory reports whether a rule stays a warning in a strict check. New rules do, so that an upgrade fails no project's check,
// unless they find a hole in its permissions.
func Advisory(rule string) bool {
	return slices.Contains([]string{"unpack", "missing", "nil-element", "status", "no-return", "key-prefix", "nil-field", guarded,
		"extra-arguments", "order"}, rule)
}

// Kind says how a source is run. It decides which names exist.
type Kind uint8

// The kinds.
const (
	Script  Kind = iota // for EVAL
	Library             // for FUNCTION LOAD
	Test                // for evald test
)

// KindOf tells the kind of a file by its name and first line.
func KindOf(file, source string) Kind {
	switch {
	case project.IsTest(file):
		return Test
	case project.LibraryName(source) != "":
		return Library
	}
	return Script
}

// maxFindings is where a check of one source stops to list.
const maxFindings = 100

// Checker checks any number of sources, also at the same time.
type Checker struct {
	// Exports has what libraries export, by their names. Of a library that is not there nothing is known. Set it before the
	// first check.
	Exports map[string][]string
	// Libraries names all libraries that a source may require. If it is nil, any name is accepted.
	Libraries []string
	// Unlimited lists more than 100 findings for a source. A caller that filters them needs that.
	Unlimited bool

	commands *command.Table
	globals  map[string]bool   // of Lua itself
	fields   map[string]bool   // of its tables: string.format
	tables   map[string]bool   // that have such fields
	kinds    map[string]string // the Lua types of globals and fields, where they are known

	otherCommands map[string]bool // see AddLibrary

	indexed   sync.Once
	isLibrary map[string]bool
	isExport  map[[2]string]bool // by library and name
}

// index makes sets of Libraries and Exports.
func (c *Checker) index() {
	c.isLibrary, c.isExport = map[string]bool{}, map[[2]string]bool{}
	for _, name := range c.Libraries {
		c.isLibrary[name] = true
	}
	for library, names := range c.Exports {
		for _, name := range names {
			c.isExport[[2]string{library, name}] = true
		}
	}
}

// New returns a checker for sources that may call the commands of a table, which nobody changes any more.
func New(commands *command.Table) *Checker {
	c := &Checker{commands: commands, globals: map[string]bool{}, fields: map[string]bool{}, otherCommands: map[string]bool{},
		tables: map[string]bool{}, kinds: map[string]string{}}
	each := func(t *lua.Table, yield func(name string, v lua.Value)) {
		for k, v, more, _ := t.Next(lua.Nil); more; k, v, more, _ = t.Next(k) {
			yield(strings.Clone(k.Str()), v)
		}
	}
	each(lua.New().Globals(), func(global string, v lua.Value) {
		c.globals[global], c.kinds[global] = true, v.TypeName()
		if v.IsTable() && global != "_G" {
			each(v.Table(), func(field string, v lua.Value) { c.addField(global+"."+field, v.TypeName()) })
		}
	})
	for name, n := range types.Names() {
		if strings.Contains(name, ".") && !strings.HasSuffix(name, "subscribe") && !c.fields[name] { // only tests can subscribe
			c.addField(name, map[bool]string{true: "function"}[n.Function])
		}
	}
	for table := range c.tables {
		c.kinds[table] = "table"
	}
	return c
}

func (c *Checker) addField(name, kind string) {
	c.fields[name], c.kinds[name] = true, kind
	c.tables[name[:strings.LastIndexByte(name, '.')]] = true
}

// unit is one source that is being checked.
type unit struct {
	*Checker
	kind      Kind
	source    string
	tree      *syntax.Tree
	lines     []int // offset of each line
	ignored   map[int][]string
	ignoredIn map[string][]string // by the file of lineMap
	lineMap   luasource.Map
	functions []registered
	jobs      []*syntax.Function          // the callbacks of triggers, timers, cron jobs and consumers
	params    map[*syntax.Variable]origin // of callbacks: their keys and arguments
	origins   map[*syntax.Variable]origin
	members   map[member][]syntax.Expr
	named     map[any]bool         // keys and extensions that were reported, or need not be
	uncalled  map[syntax.Node]bool // the code of triggers, jobs and wake, which have no caller who could pass keys
	asOwner   map[syntax.Node]bool // the code of callbacks with the flag run-as-owner
	redundant map[syntax.Node]bool // see markRedundant
	meant     map[string]bool      // variables whose names were probably misspelt elsewhere
	needed    map[*syntax.Function]map[*syntax.Variable]*syntax.Name
	findings  []Finding

	ownCommands map[string]bool // that the source registers

	absentFields     map[syntax.Expr]absentField
	onEvald, onRedis *reach // set by names

	// For undefined names, from the first one on.
	declared    map[string]*syntax.Variable // the first of each name
	allNames    []string
	suggestions int // see suggest
}

// parse returns a unit with a tree, or with one finding for the syntax error.
func (c *Checker) parse(kind Kind, source string) *unit {
	u := &unit{Checker: c, kind: kind, source: source, lines: []int{0}, params: map[*syntax.Variable]origin{},
		origins: map[*syntax.Variable]origin{}, members: map[member][]syntax.Expr{}, named: map[any]bool{}, meant: map[string]bool{},
		needed: map[*syntax.Function]map[*syntax.Variable]*syntax.Name{}, absentFields: map[syntax.Expr]absentField{}}
	for i := range len(source) {
		if source[i] == '\n' {
			u.lines = append(u.lines, i+1)
		}
	}
	u.lineMap = luasource.MapOf(source)
	tree, err := syntax.Parse(source, "@source")
	if err != nil {
		place, text := 0, err.Error()
		if e := (*lua.SyntaxError)(nil); errors.As(err, &e) {
			place = e.Offset
			_, text, _ = strings.Cut(strings.TrimPrefix(e.Text, "source:"), ": ")
		}
		u.report(place, "syntax", project.At("", source, u.line(place), text).Text)
		return u
	}
	u.tree, u.ownCommands = tree, registeredCommands(tree)
	return u
}

// Source checks one source. The findings are in the order of their places.
func (c *Checker) Source(kind Kind, source string) []Finding {
	u := c.parse(kind, source)
	if u.tree == nil {
		return u.findings
	}
	u.readIgnores()
	u.findMembers()
	u.findFunctions()
	u.headers()
	u.templates()
	u.modules()
	u.requires()
	u.callbacks()
	u.handles()
	u.names()
	u.unused()
	u.flow(u.tree.Main.Body)
	u.markOwnerCode()
	u.calls()
	u.findAssigned()
	u.mismatches()
	u.comparisons()
	u.indexes()
	u.conditions()
	u.flags()
	u.uncheckedKeys()
	u.rollbacks()
	u.replies()
	u.unpacks()
	u.excuseSkipped()
	slices.SortStableFunc(u.findings, func(a, b Finding) int { return cmp.Or(a.Line-b.Line, a.Column-b.Column) })
	return u.findings
}

// report adds a finding, unless a comment switches off its rule, or a wider one that covers it.
func (u *unit) report(place int, rule, text string, wider ...string) {
	line := sort.SearchInts(u.lines, place+1)
	for _, ignored := range [][]string{u.ignored[line], u.ignoredIn[u.lineMap.At(line).File]} {
		if slices.ContainsFunc(ignored, func(r string) bool { return r == rule || r == "all" || slices.Contains(wider, r) }) {
			return
		}
	}
	if !u.full() {
		u.findings = append(u.findings, Finding{Line: line, Column: place - u.lines[line-1] + 1, Rule: rule, Text: text,
			Extension: rule == extension, Warning: Severity(rule) == "warning"})
	}
}

// cite returns "line 12" for a place that a finding at from refers to, with the file if that is another one.
func (u *unit) cite(place, from int) string {
	at := u.lineMap.At(u.line(place))
	switch {
	case at.File == u.lineMap.At(u.line(from)).File:
		at.File = ""
	case at.File == "":
		return at.String() + " of the including file"
	}
	return at.String()
}

// full reports whether there is no room for another finding.
func (u *unit) full() bool { return !u.Unlimited && len(u.findings) == maxFindings }

// readIgnores reads the comments that switch off rules.
func (u *unit) readIgnores() {
	u.ignored, u.ignoredIn = map[int][]string{}, map[string][]string{}
	for _, c := range u.tree.Comments {
		text, ok := strings.CutPrefix(strings.TrimSpace(c.Text), "check: ")
		if !ok {
			continue
		}
		line := sort.SearchInts(u.lines, c.Start+1)
		text, _, _ = strings.Cut(text, " --") // a reason may follow
		words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || r == ',' })
		switch {
		case len(words) > 0 && words[0] == "ignore-file":
		case len(words) == 0 || words[0] != "ignore":
			u.report(c.Start, "ignore", "write check: ignore, or check: ignore-file, and the names of rules")
			continue
		case strings.TrimSpace(u.source[u.lines[line-1]:c.Start]) == "":
			line++
		}
		if len(words) == 1 {
			words = append(words, "all")
		}
		for _, rule := range words[1:] {
			if _, ok := Rules()[rule]; !ok && rule != "all" {
				u.report(c.Start, "ignore", "there is no rule '"+rule+"'"+similar(rule, keysOf(Rules())))
			}
		}
		if file := u.lineMap.At(line).File; words[0] == "ignore-file" {
			u.ignoredIn[file] = slices.Compact(slices.Sorted(slices.Values(append(u.ignoredIn[file], words[1:]...))))
		} else {
			u.ignored[line] = append(u.ignored[line], words[1:]...)
		}
	}
}
