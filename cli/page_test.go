package cli

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/tests/testutil/docpage"
)

var write = flag.Bool("write", false, "regenerate docs/reference/options.md")

func TestReferencePage(t *testing.T) {
	page := "# Command line options\n\n`evald help COMMAND` prints the same options. [Command line](cli.md) links to the guides.\n\n" +
		"## Connection options\n\nThe commands that talk to a server share these options.\n" + flagTable(accessFlags())
	docpage.Check(t, "../docs/reference/options.md", page+commandSections("evald", new(App).commands()), *write)
}

// commandSections returns a section for each command, followed by those of its subcommands.
func commandSections(parent string, commands []*cli.Command) string {
	var page string
	for _, c := range commands {
		name, flags := parent+" "+c.Name, c.VisibleFlags()
		usage := name
		if len(c.Subcommands) > 0 {
			usage += " COMMAND"
		}
		if len(flags) > 0 {
			usage += " [options]"
		}
		usage = strings.TrimSpace(usage + " " + c.ArgsUsage)
		page += fmt.Sprintf("\n## %s\n\n%s%s.\n\n```\n%s\n```\n", name, strings.ToUpper(c.Usage[:1]), c.Usage[1:], usage)
		own := slices.DeleteFunc(slices.Clone(flags), func(f cli.Flag) bool {
			return slices.ContainsFunc(accessFlags(), func(shared cli.Flag) bool { return shared.String() == f.String() })
		})
		if len(own) > 0 {
			page += flagTable(own)
		}
		if len(own) < len(flags) {
			page += "\nIt takes the [connection options](#connection-options).\n"
		}
		page += commandSections(name, c.Subcommands)
	}
	return page
}

// valueName is the name of a flag's value within its usage text.
var valueName = regexp.MustCompile("`([^`]*)`")

// flagTable returns the declared flags as a table. It parses nothing, so the environment has no influence.
func flagTable(flags []cli.Flag) string {
	table := "\n| option | default | meaning |\n|---|---|---|\n"
	for _, declared := range flags {
		f := declared.(cli.DocGenerationFlag)
		var names []string
		for _, name := range f.Names() {
			names = append(names, "--"[:min(len(name), 2)]+name)
		}
		option, byDefault, meaning := strings.Join(names, ", "), "", strings.ReplaceAll(f.GetUsage(), "<", `\<`)
		if f.TakesValue() {
			value := "VALUE"
			if m := valueName.FindStringSubmatch(f.GetUsage()); m != nil {
				value = m[1]
			}
			option, byDefault = option+" "+value, strings.Trim(f.GetDefaultText(), `"`)
		}
		for _, name := range f.GetEnvVars() {
			meaning += " (variable `" + name + "`)"
		}
		escape := strings.NewReplacer("|", `\|`, "*", `\*`).Replace
		table += fmt.Sprintf("| `%s` | %s | %s |\n", strings.ReplaceAll(option, "|", `\|`), escape(byDefault), escape(meaning))
	}
	return table
}
