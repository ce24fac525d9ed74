package config

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/docpage"
)

var write = flag.Bool("write", false, "regenerate docs/reference/parameters.md")

func TestReferencePage(t *testing.T) {
	const intro = "# Parameter reference\n\n[Configuration](../operate/config.md) explains how to set parameters. " +
		"An extension is a parameter that Redis lacks.\n\n"
	docpage.Check(t, "../../docs/reference/parameters.md", intro+pageTables(newTable()), *write)
}

// pageTables lists the supported, unsupported and ignored parameters.
func pageTables(table *Table) string {
	inForce := "## Supported parameters\n\n| parameter | default | CONFIG SET | description |\n|---|---|---|---|\n"
	few := "\n## Unsupported settings\n\nThe server refuses to start with any other value.\n\n" +
		"| parameter | accepted values | meaning and alternative |\n|---|---|---|\n"
	reasons := map[string][]string{}
	var order []string
	for _, p := range table.All() {
		name := "`" + p.Name + "`"
		if p.Alias != "" {
			name += ", `" + p.Alias + "`"
		}
		only, isOnly := p.Value.(Only)
		switch {
		case p.Hidden:
		case isOnly:
			few += fmt.Sprintf("| %s | %s | %s %s. |\n", name, code(only.Allowed...), p.Summary, strings.ToUpper(only.Instead[:1])+only.Instead[1:])
		case p.NoEffect != "":
			if reasons[p.NoEffect] == nil {
				order = append(order, p.NoEffect)
			}
			reasons[p.NoEffect] = append(reasons[p.NoEffect], name)
		default:
			inForce += fmt.Sprintf("| %s | %s | %s | %s |\n", name, code(p.Default), [...]string{Mutable: "yes", Immutable: "no", Protected: "protected"}[p.Mode], p.Summary)
		}
	}
	none := "\n## Ignored parameters\n\nThese are validated and reported, but have no effect. Startup logs those that are set.\n"
	for _, reason := range order {
		none += "\n**" + reason + "** " + strings.Join(reasons[reason], ", ") + "\n"
	}
	return inForce + few + none
}

// code writes values as code.
func code(values ...string) string {
	var list []string
	for _, v := range values {
		if v == "" {
			v = `""`
		}
		list = append(list, "`"+v+"`")
	}
	return strings.Join(list, ", ")
}
