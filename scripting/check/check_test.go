package check_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// commands is a table like that of the server, whose other commands this package may not see.
func commands() *command.Table {
	do := func(*command.Ctx) error { return nil }
	table := command.NewTable(append(command.Families(), (*scripting.Runtime)(nil).Commands(), command.Family(command.GroupPubSub, []command.Spec{
		{Name: "subscribe", Arity: -2, Flags: command.NoScript, Do: do, Since: "2.0.0", Summary: "-"},
		{Name: "publish", Arity: 3, Do: do, Since: "2.0.0", Summary: "-"},
		{Name: "spublish", Arity: 3, Do: do, Since: "7.0.0", Summary: "-"},
		{Name: "time", Arity: 1, Do: do, Since: "2.6.0", Summary: "-"},
		{Name: "ping", Arity: -1, Do: do, Since: "1.0.0", Summary: "-"},
	}))...)
	table.AddModule(jsondoc.Module())
	table.AddModule(new(search.Catalog).Module())
	return table
}

// TestFindings checks the files of testdata. Behind "-->" stand the findings of a line: the rule, and the beginning of the
// text or a part of it.
func TestFindings(t *testing.T) {
	c := check.New(commands())
	files, _ := filepath.Glob("testdata/*.lua")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(string(source), "\n")
		found := make([][]string, len(lines)+1)
		for _, f := range c.Source(check.KindOf(file, string(source)), string(source)) {
			found[f.Line] = append(found[f.Line], f.Rule+": "+f.Text)
		}
		for i, line := range lines {
			want := strings.Split(line, "--> ")[1:]
			got := found[i+1]
			for _, w := range want {
				rule, text, _ := strings.Cut(strings.TrimSpace(w), ": ")
				at := slices.IndexFunc(got, func(g string) bool { return strings.HasPrefix(g, rule+": ") && strings.Contains(g, text) })
				if at < 0 {
					t.Errorf("%s:%d: not found: %s", file, i+1, w)
					continue
				}
				got = slices.Delete(got, at, at+1)
			}
			for _, g := range got {
				t.Errorf("%s:%d: %s", file, i+1, g)
			}
		}
	}
	if len(files) < 3 {
		t.Error("there are no files to check")
	}
}

// TestLibrary checks the pattern library, which has no mistake.
func TestLibrary(t *testing.T) {
	c := check.New(commands())
	for _, lib := range scripts.Libraries() {
		sources := map[string]string{lib.Name: lib.Source}
		for _, f := range lib.Functions {
			sources[f.Name] = f.Script
		}
		for name, source := range sources {
			for _, f := range c.Source(check.KindOf(name, source), source) {
				t.Errorf("%s:%d:%d: %s (%s)", name, f.Line, f.Column, f.Text, f.Rule)
			}
		}
	}
}

// TestRulesAreDocumented makes sure that users find every rule.
func TestRulesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/build/functions.md")
	if err != nil {
		t.Fatal(err)
	}
	for rule := range check.Rules() {
		if !strings.Contains(string(page), "\n| `"+rule+"` | ") {
			t.Errorf("docs/build/functions.md does not name the rule %s", rule)
		}
	}
}
