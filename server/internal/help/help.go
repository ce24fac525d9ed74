// Package help declares the HELP subcommand of container commands.
package help

import (
	"strings"

	"github.com/evald/evald/engine/command"
)

// Spec declares a container's HELP subcommand, which replies the container's usage.
func Spec(container, since string, lines ...string) command.Spec {
	categories := ""
	if container == "pubsub" {
		categories = "-group" // sic: in Redis only CLIENT HELP is in its group's category
	}
	return command.Spec{Name: "help", Arity: 2, Since: since,
		Do:    func(x *command.Ctx) error { return Reply(x.Reply, container, lines) },
		Flags: command.Loading | command.Stale, Categories: categories,
		Summary:    "Returns helpful text about the different subcommands.",
		Complexity: "O(1)"}
}

func Reply(r command.Reply, container string, lines []string) error {
	r.Array(len(lines) + 3)
	r.Status(strings.ToUpper(container) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:")
	for _, l := range lines {
		r.Status(l)
	}
	r.Status("HELP")
	r.Status("    Prints this help.")
	return nil
}
