package stats

import (
	"fmt"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/help"
	"github.com/evald/evald/server/internal/redact"
)

// SlowLog keeps the latest slow commands, newest last.
type SlowLog struct {
	Config *config.Table
	Clock  *clock.Clock
	// ScriptName, if set, returns the name of the script that a call has run, or "".
	ScriptName func(*command.Ctx) string
	maxLen     *int // in Config
	entries    []slowEntry
	nextID     int64
}

type slowEntry struct {
	id, at, micros int64 // at: unix seconds; micros: bytes in the logs of large calls
	args           []string
	addr, name     string
}

// Shorten returns a, or its first limit bytes and how many are left out.
func Shorten(a []byte, limit int) string {
	if len(a) > limit {
		return fmt.Sprintf("%s... (%d more bytes)", a[:limit], len(a)-limit)
	}
	return string(a)
}

// Add records a call by the client with that address and name.
func (l *SlowLog) Add(x *command.Ctx, micros int64, addr, name string) {
	e := slowEntry{id: l.nextID, at: l.Clock.Micros / 1e6, micros: micros, addr: addr, name: name}
	l.nextID++
	maxArgs := l.Config.SlowlogMaxArgs
	for i, a := range x.Args {
		if i == maxArgs-1 && len(x.Args) > maxArgs {
			e.args = append(e.args, fmt.Sprintf("... (%d more arguments)", len(x.Args)-maxArgs+1))
			break
		}
		switch {
		case redact.IsSecret(x.Spec, x.Args, i):
			e.args = append(e.args, redact.Text)
		default:
			e.args = append(e.args, Shorten(a, l.Config.SlowlogMaxArgBytes))
		}
	}
	if l.ScriptName != nil && l.ScriptName(x) != "" { // clients refuse an entry with a further field
		e.args = append(e.args, "(script "+l.ScriptName(x)+")")
	}
	l.entries = append(l.entries, e)
	l.Trim()
}

// Total returns how many calls were ever recorded.
func (l *SlowLog) Total() int64 { return l.nextID }

// Trim drops the entries beyond the maximum length.
func (l *SlowLog) Trim() {
	if over := len(l.entries) - *l.maxLen; over > 0 {
		clear(l.entries[:over])
		l.entries = l.entries[over:] // append moves them now and then, so an entry costs the same in a log of any length
	}
}

// Spec declares SLOWLOG.
func (l *SlowLog) Spec() command.Spec {
	const flags = command.Admin | command.Loading | command.Stale | command.NodeLocal
	return command.Spec{Name: "slowlog", Arity: -2, Since: "2.2.12",
		Summary:    "A container for slow log commands.",
		Complexity: "Depends on subcommand.",
		Sub: []command.Spec{
			{Name: "get", Arity: -2, Since: "2.2.12", Do: l.get,
				Flags:      flags,
				Syntax:     "[count]",
				Summary:    "Returns the slow log's entries.",
				Complexity: "O(N) where N is the number of entries returned",
				Tips:       []string{"request_policy:all_nodes", "nondeterministic_output"}},
			{Name: "len", Arity: 2, Since: "2.2.12", Do: l.len,
				Flags:      flags,
				Summary:    "Returns the number of entries in the slow log.",
				Complexity: "O(1)",
				Tips:       []string{"request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"}},
			{Name: "reset", Arity: 2, Since: "2.2.12", Do: l.reset,
				Flags:      flags,
				Summary:    "Clears all entries from the slow log.",
				Complexity: "O(N) where N is the number of entries in the slowlog",
				Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
			help.Spec("slowlog", "6.2.0",
				"GET [<count>]", "    Return top <count> entries from the slowlog (default: 10, -1 mean all).",
				"    Entries are made of:",
				"    id, timestamp, time in microseconds, arguments array, client IP and port,",
				"    client name",
				"LEN", "    Return the length of the slowlog.", "RESET", "    Reset the slowlog."),
		}}
}

func (l *SlowLog) get(x *command.Ctx) error {
	if len(x.Args) > 3 {
		return command.SubcommandSyntax(x)
	}
	return l.list(x)
}

// list replies as many entries as argument 2 says.
func (l *SlowLog) list(x *command.Ctx) error {
	count := int64(10)
	if len(x.Args) > 2 {
		n, ok := command.ParseInt(x.Args[2])
		if !ok || n < -1 {
			return command.Error("ERR count should be greater than or equal to -1")
		}
		count = n
	}
	entries := l.entries
	if count < 0 || count > int64(len(entries)) {
		count = int64(len(entries))
	}
	r := x.Reply
	r.Array(int(count))
	for i := range int(count) {
		e := &entries[len(entries)-1-i]
		r.Array(6)
		r.Int(e.id)
		r.Int(e.at)
		r.Int(e.micros)
		r.Array(len(e.args))
		for _, a := range e.args {
			r.BulkString(a)
		}
		r.BulkString(e.addr)
		r.BulkString(e.name)
	}
	return nil
}

func (l *SlowLog) len(x *command.Ctx) error {
	x.Reply.Int(int64(len(l.entries)))
	return nil
}

func (l *SlowLog) reset(x *command.Ctx) error {
	l.entries = nil
	x.Reply.Status("OK")
	return nil
}
