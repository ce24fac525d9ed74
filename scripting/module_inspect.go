package scripting

// The declaration of MODULE INSPECT. Its handler runs on the event loop.

import "github.com/evald/evald/engine/command"

// InspectSpec returns the subcommand INSPECT of MODULE. On a nil Runtime, it cannot be run.
func (r *Runtime) InspectSpec() command.Spec {
	return command.Spec{Name: "inspect", Arity: -3, Since: "extension", Do: func(c *command.Ctx) error { return r.modules.api.Inspect(c) },
		Flags: command.ReadOnly | command.Internal, Keys: []command.KeySpec{command.At(2, command.RO|command.Access)},
		Syntax:     "key [TABLE name | MAP number | BUFFER number | VECTORS number | TERMS] [FROM position] [COUNT count] [OFFSET offset]",
		Summary:    "Returns the type, fields, deadline and parts of a module's value as it is stored, or a page of one part.",
		Complexity: "O(log(N)+M) for M of the N rows of a part. Without a part, O(P*log(P)) for the value's P buffers, maps and tables."}
}
