package check

// This file has the rule require.

import (
	"fmt"

	"github.com/evald/evald/scripting/lua/syntax"
)

// requires reports calls of redis.require that name no library. Inside a function, such a call loads and then fails for every client.
func (u *unit) requires() {
	if u.Libraries == nil {
		return
	}
	u.indexed.Do(u.index)
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok && path(call.Func) == "redis.require" && len(call.Args) == 1 {
			if name := text(call.Args[0]); name != "" && !u.isLibrary[name] {
				u.report(call.Args[0].Pos(), "require", fmt.Sprintf("there is no library '%s'%s", name, didYouMean(u.suggest(name, u.Libraries))))
			}
		}
		return true
	})
}
