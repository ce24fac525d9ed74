package scripting

// SCRIPT ERRORS, RECORD and RECORDING, all extensions.

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
)

const maxRecorded = 1000 // functions

const (
	errCannotRecord command.Error = "ERR Recording needs script-errors-redact no, and script-errors-max-len above 0"
	errManyRecorded command.Error = "ERR Too many scripts and functions are being recorded"
	errNoErrorGroup command.Error = "ERR No such id in SCRIPT ERRORS"
	errNoRecording  command.Error = "ERR This error has no recording: use SCRIPT RECORD name ON, and wait for the next failure"
	errOwnerData    command.Error = "NOPERM This function runs as the owner of its library: this needs that user, " +
		"or permission to DUMP all keys"
	errRecordingKeys command.Error = "NOPERM A recording contains data, and needs permission to read all keys"
)

func (l *errorLog) subcommands() []command.Spec {
	const flags, categories = command.NoScript | command.Admin, "-group" // applications have @scripting
	return []command.Spec{
		{Name: "errors", Arity: -2, Since: "extension", Do: adminOnly(l.scriptErrors),
			Flags: flags | command.Diagnostic, Categories: categories,
			Syntax:     "[sha1 | function] [RESET | REPORT]",
			Summary:    "Returns or clears the log of failed scripts, functions and Lua commands.",
			Complexity: "O(N) with N being the length of the log"},
		{Name: "record", Arity: 4, Since: "extension", Do: adminOnly(l.scriptRecord),
			Flags: flags, Categories: categories,
			Syntax:     "<sha1 | function> <ON | OFF | STATUS>",
			Summary:    "Enables or disables recording the failed runs of a script, function or callback.",
			Complexity: "O(1)"},
		{Name: "recording", Arity: 3, Since: "extension", Do: adminOnly(l.scriptRecording),
			Flags: flags, Categories: categories,
			Syntax:     "id",
			Summary:    "Returns the recording of a failed run, for evald replay.",
			Complexity: "O(N) with N being the size of the recording"},
	}
}

// adminOnly also demands permission for SLOWLOG GET, which shows other clients' arguments too. Otherwise the rule +script,
// which applications have for SCRIPT LOAD, would open the log.
func adminOnly(do command.Handler) command.Handler {
	return func(c *command.Ctx) error {
		if spec := c.Env.Table.FindDeclared([]byte("slowlog|get")); spec != nil {
			call := *c
			call.Spec, call.Args = spec, [][]byte{[]byte("slowlog"), []byte("get")}
			if err := c.Client.Allowed(&call); err != nil {
				return err
			}
		}
		return do(c)
	}
}

// scriptErrors replies the groups, the newest first. SCRIPT ERRORS [name] [RESET | REPORT]
func (l *errorLog) scriptErrors(c *command.Ctx) error {
	names, reset, err := nameAndReset(c)
	if err != nil {
		return err
	}
	var versions []*script
	if len(names) > 0 {
		versions = l.host.scriptsCalled(names[0])
	}
	matches := func(g *errorGroup) bool {
		return len(names) == 0 || strings.EqualFold(g.name, string(names[0])) || g.label == string(names[0]) ||
			slices.ContainsFunc(versions, func(s *script) bool { return s.sha == g.name })
	}
	if reset {
		l.groups = slices.DeleteFunc(l.groups, matches)
		c.Reply.Status("OK")
		return nil
	}
	mark, n := c.Reply.DeferArray(), 0
	for _, g := range slices.Backward(l.groups) {
		if matches(g) {
			shown := *g
			if !l.seesOwner(c, g.owner) {
				shown.messages = []errorMessage{{disclose.Error(g.code), g.count}}
			}
			shown.reply(c.Reply)
			n++
		}
	}
	c.Reply.EndArray(mark, n)
	return nil
}

func (g *errorGroup) reply(out command.Reply) {
	field := func(name string) command.Reply {
		out.BulkString(name)
		return out
	}
	list := func(name string, words []string) {
		field(name).Array(len(words))
		for _, w := range words {
			out.BulkString(w)
		}
	}
	out.Map(19)
	field("id").Int(g.id)
	field("name").BulkString(g.name)
	field("library").BulkString(g.library)
	field("version").Int(int64(g.version))
	field("line").Int(int64(g.line))
	field("count").Int(g.count)
	field("first_ms").Int(g.first)
	field("last_ms").Int(g.last)
	field("messages").Map(len(g.messages))
	for _, m := range g.messages {
		field(m.text).Int(m.count)
	}
	field("user").BulkString(g.user)
	field("addr").BulkString(g.addr)
	field("client").BulkString(g.client)
	field("db").Int(int64(g.db))
	list("keys", g.keys)
	list("args", g.args)
	list("stack", g.stack)
	field("rolled_back").Bool(g.rolledBack)
	field("recorded").Bool(g.recording != nil)
	field("label").BulkString(g.label)
}

// scriptRecord is SCRIPT RECORD name ON | OFF | STATUS. The switch belongs to the name, so it outlasts a deployment.
func (l *errorLog) scriptRecord(c *command.Ctx) error {
	name := string(c.Args[2])
	if versions := l.host.scriptsCalled(c.Args[2]); versions != nil {
		name = versions[0].sha
	} else if f := l.loader.measured(c.Args[2]); f != nil {
		name = f.name
	} else if cmd := l.loader.customCommand(c.Args[2]); cmd != nil {
		name = cmd.name
	} else if !l.recorded[name] {
		return errNoCode
	}
	switch {
	case c.Is(3, "status"):
		c.Reply.Bool(l.recorded[name])
		return nil
	case c.Is(3, "off"):
		delete(l.recorded, name)
	case !c.Is(3, "on"):
		return command.ErrSyntax
	case l.redact || l.limit == 0:
		return errCannotRecord
	case len(l.recorded) >= maxRecorded && !l.recorded[name]:
		return errManyRecorded
	default:
		if l.recorded == nil {
			l.recorded = map[string]bool{}
			l.state.FilterInputs(l.tapeNumber)
		}
		l.recorded[name] = true
	}
	c.Reply.Status("OK")
	return nil
}

// scriptRecording is SCRIPT RECORDING id.
func (l *errorLog) scriptRecording(c *command.Ctx) error {
	id, err := c.Int(2)
	i := slices.IndexFunc(l.groups, func(g *errorGroup) bool { return g.id == id })
	switch {
	case err != nil:
		return err
	case !c.Client.ReadsAllKeys(c):
		return errRecordingKeys
	case i < 0:
		return errNoErrorGroup
	case !l.seesOwner(c, l.groups[i].owner):
		return errOwnerData
	case l.groups[i].recording == nil:
		return errNoRecording
	}
	data, err := json.Marshal(l.groups[i].recording)
	if err != nil {
		return command.Error("ERR " + err.Error())
	}
	c.Reply.Bulk(data)
	return nil
}
