package scripting

// One-line scripts by statement, for the profile, coverage and the debugger. It runs on the command loop.

import (
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/statements"
)

// byStatement makes the tools count the code of a script in the rows of its listing, which it returns. A library stays as it is.
func byStatement(code *lua.Proto, source string) string {
	listing := statements.Split(source)
	_, body, err := parseScript(listing)
	if listing == source || err != nil || code == nil {
		return source
	}
	s := lua.New() // the runtime's state would charge the run that is being debugged
	s.SetMaxSource(len(body))
	listed, err := s.Load(body, code.Source())
	if err != nil {
		return source
	}
	code.SetListing(listed)
	return listing
}

// allowShow returns an error unless the client may run SCRIPT SHOW. Other replies with source must not get around that rule.
func allowShow(c *command.Ctx) (err error) {
	inner := *c
	inner.Args = [][]byte{[]byte("script"), []byte("show"), nil}
	if inner.Spec, err = c.Env.Table.Resolve(inner.Args); err != nil {
		return err
	}
	return c.Client.Allowed(&inner)
}

// showStatements is the debugger's command statements. It removes the breakpoints if the numbers change.
func (d *session) showStatements(c *lua.Call) {
	source := strings.Join(d.source, "\n")
	listing := byStatement(d.code, source)
	if listing == source {
		d.log("The source is unchanged.")
		return
	}
	d.source, d.line, d.breakpoints = strings.Split(listing, "\n"), c.State().CurrentRow(), nil
	d.log("The source now has one statement on each line.")
}
