package server

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/tests/testutil/docpage"
)

var writeReference = flag.Bool("write", false, "regenerate docs/reference/commands.md")

const referenceIntro = `# Command reference

` + "`COMMAND DOCS` and `COMMAND INFO`" + ` also report each command's complexity, flags, key positions and ACL categories.
[Absent commands](absent.md) lists what only Redis or Valkey has.
[Scripting](../build/scripting.md) explains the extensions of SCRIPT and FUNCTION.
`

func TestReferencePage(t *testing.T) {
	cell := strings.NewReplacer("|", `\|`).Replace
	groups := map[command.Group][]string{}
	var add func(s *command.Spec)
	add = func(s *command.Spec) {
		if s.Do != nil {
			usage := strings.TrimSpace(strings.ToUpper(strings.ReplaceAll(s.FullName(), "|", " ")) + " " + s.Syntax)
			groups[s.Group] = append(groups[s.Group], fmt.Sprintf("| `%s` | %s |\n", cell(usage), cell(s.Summary)))
		}
		for i := range s.Sub {
			add(&s.Sub[i])
		}
	}
	for _, s := range startServer(t, nil).table.All() {
		if s.Parent() == nil {
			add(s)
		}
	}
	page := referenceIntro
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		slices.Sort(groups[group])
		page += fmt.Sprintf("\n## %s\n\n| command | summary |\n|---|---|\n%s", group, strings.Join(groups[group], ""))
	}
	docpage.Check(t, "../docs/reference/commands.md", page, *writeReference)
}
