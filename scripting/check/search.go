package check

// This file checks literal queries and index definitions.

import (
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/scripting/lua/syntax"
)

func (u *unit) searchLiterals(spec *command.Spec, args []syntax.Expr) {
	if spec.Module != search.ModuleName || len(args) < 3 {
		return
	}
	var literals []string
	for _, arg := range args[2:] {
		literal, ok := syntax.Follow(arg).(*syntax.String)
		if !ok {
			break
		}
		literals = append(literals, literal.Value)
	}
	var err error
	switch {
	case spec.Name == "ft.create" && len(literals) == len(args)-2:
		err = search.CheckDefinition(literals)
	case strings.HasPrefix(spec.Syntax, "index query") && len(literals) > 0:
		err = search.CheckQuery(literals[0])
	}
	if err != nil {
		u.report(args[2].Pos(), "command", strings.TrimPrefix(err.Error(), "ERR "))
	}
}
