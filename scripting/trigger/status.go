package trigger

// What TRIGGER LIST and the metrics show.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
)

// Status describes a registration, or the jobs and dead letters of one that was removed.
type Status struct {
	Name, Kind, Library, Owner string
	State                      string // active, paused, quarantined, unowned or removed
	DB                         int64
	Prefix, Schedule           string

	// On this node, since its start.
	Calls, Errors int64
	Missed        int64 // events during a pause
	Lost          int64 // stream entries that were deleted before their turn
	Dropped       int64 // dead letters beyond the limit
	LastError     string

	Jobs, DeadLetters int64
	LetterBytes       int64 // memory of the dead letters
	NextDue           int64 // unix ms; 0: no job
	LagMillis         int64 // by how much the earliest job is overdue
	Lag               int64 // stream entries that wait
}

// maxLagStreams bounds the work of adding up a consumer's lag.
const maxLagStreams = 10_000

// Statuses describes all registrations, sorted by name. It needs no unit.
func (d *Dispatcher) Statuses() []*Status {
	if d.env.Loading {
		return nil
	}
	all := map[string]*Status{}
	for _, b := range d.all {
		s := &Status{Name: b.Name, Kind: string(b.Kind), Library: b.library, Owner: b.owner, State: "active",
			DB: int64(b.DB), Prefix: b.Prefix, Schedule: b.Schedule.Text, Calls: b.calls, Errors: b.errors,
			Missed: b.missed, Lost: b.lost, Dropped: d.dropped[b.Name], LastError: b.lastError}
		switch {
		case b.paused:
			s.State = "paused"
		case b.Call == nil:
			s.State = "quarantined"
		case !d.owned(b):
			s.State = "unowned"
		}
		all[b.Name] = s
	}
	for _, q := range d.ks.Queues() {
		if !inUse(q) {
			continue
		}
		s := cmp.Or(all[q.Name], &Status{Name: q.Name, State: "removed", DB: int64(q.DB), Dropped: d.dropped[q.Name]})
		all[q.Name], s.Kind = s, cmp.Or(s.Kind, string(kindOf(q)))
		if q.Class == letterClass {
			s.DeadLetters += int64(q.Len())
			s.LetterBytes += q.Memory()
			continue
		}
		s.Jobs += int64(q.Len())
		if q.Next() == engine.Never { // their slots are moving
			continue
		}
		s.NextDue = min(q.Next(), cmp.Or(s.NextDue, q.Next()))
		s.LagMillis = max(0, d.ks.Now()-s.NextDue)
		if q.Class == consumerClass && q.DB < d.ks.Databases() {
			s.Lag += d.backlog(q)
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *Status) int { return strings.Compare(a.Name, b.Name) })
}

// RedactErrors sets whether only the code of a registration's last error is kept. It applies to existing ones too.
func (d *Dispatcher) RedactErrors(on bool) {
	d.redact = on
	for _, b := range d.all {
		if on {
			b.lastError = disclose.Error(b.lastError)
		}
	}
}

// shownError returns the message of a callback that the client has not fired by its own write. It may quote any key that
// the owner may read.
func shownError(c *command.Ctx, message string) string {
	if c.Client.ReadsAllKeys(c) {
		return message
	}
	return disclose.Error(message)
}

// shownKey returns the key of a job or dead letter, if the client may read it.
func shownKey(c *command.Ctx, key []byte) (shown []byte, readable bool) {
	if len(key) == 0 || disclose.Key(c, key) {
		return key, true
	}
	return []byte(disclose.Redacted), false
}

// shownArgs returns the arguments of a timer, which another user or a callback may have set.
func shownArgs(c *command.Ctx, args [][]byte) [][]byte {
	if c.Client.ReadsAllKeys(c) {
		return args
	}
	return slices.Repeat([][]byte{[]byte(disclose.Redacted)}, len(args))
}

// inUse reports whether a queue has jobs or dead letters.
func inUse(q *engine.Queue) bool { return q.Len() > 0 && (q.Class == letterClass || kindOf(q) != "") }

func (d *Dispatcher) backlog(q *engine.Queue) (entries int64) {
	for i := range min(q.Len(), maxLagStreams) {
		if s := d.ks.DB(q.DB).PeekStream(q.At(i).Key); s != nil {
			if g := s.Group([]byte(q.Name)); g != nil {
				entries += lag(s, g)
			}
		}
	}
	return entries
}

// list is TRIGGER LIST [name].
func (d *Dispatcher) list(c *command.Ctx) error {
	if len(c.Args) > 3 {
		return command.ErrSyntax
	}
	d.ks.ReadNow()
	all := d.Statuses()
	if len(c.Args) == 3 {
		if err := d.known(c); err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(s *Status) bool { return s.Name != string(c.Args[2]) })
	}
	c.Reply.Array(len(all))
	for _, s := range all {
		if !disclose.Others(c) {
			s.LastError = disclose.Error(s.LastError)
		}
		r, on := &cmp.Or(d.byName[s.Name], &binding{}).Registration, []any(nil)
		for change := range Changes {
			if r.Kind == Trigger && !r.Ignores[change] {
				on = append(on, change.String())
			}
		}
		replyMap(c.Reply, "name", s.Name, "kind", s.Kind, "library", s.Library, "owner", s.Owner, "state", s.State,
			"db", s.DB, "prefix", s.Prefix, "schedule", s.Schedule, "calls", s.Calls, "errors", s.Errors,
			"last_error", s.LastError, "missed", s.Missed, "jobs", s.Jobs, "next_due", s.NextDue, "lag_ms", s.LagMillis,
			"lag", s.Lag, "lost", s.Lost, "dead_letters", s.DeadLetters, "dropped_letters", s.Dropped,
			"dead_letter_bytes", s.LetterBytes, "on", on, "retries", int64(r.Retries), "max_lag", r.MaxLag, "key", r.Key,
			"any_db", r.AnyDB)
	}
	return nil
}

// replyMap replies names and values in turn.
func replyMap(out command.Reply, fields ...any) {
	out.Map(len(fields) / 2)
	for _, f := range fields {
		reply(out, f)
	}
}

func reply(out command.Reply, v any) {
	switch v := v.(type) {
	case string:
		out.BulkString(v)
	case []byte:
		out.Bulk(v)
	case bool:
		out.Bool(v)
	case [][]byte:
		replyArray(out, v)
	case []any:
		replyArray(out, v)
	default:
		out.Int(v.(int64))
	}
}

func replyArray[T any](out command.Reply, list []T) {
	out.Array(len(list))
	for _, v := range list {
		reply(out, v)
	}
}
