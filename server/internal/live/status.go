package live

// What INFO and PUBSUB LIVE show.

import (
	"cmp"
	"maps"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/internal/fair"
)

// Info returns the names and values of INFO's fields.
func (t *Table) Info() []any {
	lag := int64(0)
	for _, l := range []lane{t.fast, t.slow} {
		if len(l) > 0 {
			lag = max(lag, t.host.Now()-l[0].due)
		}
	}
	return []any{"live_queries", len(t.queries), "live_subscriptions", t.subscriptions, "live_slow_subscribers", len(t.full),
		"live_memory_bytes", t.Memory(), "live_lag_ms", lag / 1e6, "live_runs", t.Stats.Runs, "live_run_usec", t.Stats.Nanos / 1000,
		"live_errors", t.Stats.Errors, "live_messages", t.Stats.Messages, "live_displaced", t.Stats.Displaced}
}

// Top calls show for each limit, with the n users who hold the most of it.
func (t *Table) Top(n int, show func(pool string, holdings []fair.Holding)) {
	show("live_queries", t.seats.Top(n))
	show("live_memory_bytes", t.memory.Top(n))
}

// List is PUBSUB LIVE [count], for a client of the given user. The queries that have taken the most time come first.
func (t *Table) List(x *command.Ctx, user string) error {
	count := int64(100)
	if len(x.Args) > 3 {
		return command.SubcommandSyntax(x)
	}
	if len(x.Args) == 3 {
		var ok bool
		if count, ok = command.ParseInt(x.Args[2]); !ok || count < 0 {
			return command.Error("ERR count must be a whole number, 0 or more")
		}
	}
	if count == 0 { // clients ask so whether the server has live queries
		x.Reply.Array(0)
		return nil
	}
	list := slices.SortedFunc(maps.Values(t.queries), func(a, b *Query) int {
		if a.nanos != b.nanos {
			return cmp.Compare(b.nanos, a.nanos)
		}
		return cmp.Compare(a.id, b.id)
	})
	list = list[:min(int64(len(list)), count)]
	others := disclose.Others(x)
	x.Reply.Array(len(list))
	for _, q := range list {
		q.describe(x.Reply, others || q.User == user)
	}
	return nil
}

func (q *Query) describe(r command.Reply, open bool) {
	field := func(name string) command.Reply {
		r.BulkString(name)
		return r
	}
	text := func(s string) {
		if !open {
			s = disclose.Redacted
		}
		r.BulkString(s)
	}
	words := func(name string, list [][]byte) {
		field(name).Array(len(list))
		for _, w := range list {
			text(string(w))
		}
	}
	r.Map(11)
	field("function").Bulk(q.Args[1])
	words("keys", q.Keys)
	words("args", q.Args[3+len(q.Keys):])
	field("user")
	text(q.User)
	field("db").Int(int64(q.DB))
	field("subscribers").Int(int64(len(q.subscriptions)))
	field("runs").Int(q.runs)
	field("usec").Int(q.nanos / 1000)
	field("keys_read").Int(int64(q.reads))
	field("message_bytes").Int(int64(len(q.message)))
	switch field("error"); {
	case q.failure == "":
		r.Nil()
	case open:
		r.BulkString(q.failure)
	default:
		r.BulkString(disclose.Error(q.failure))
	}
}
