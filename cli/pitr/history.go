// Package pitr restores an archive (persistence/archive) to a point in time. Times are server time in unix us.
package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/persistence/archive"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
)

// The reasons for which an instant is refused.
var (
	ErrGap       = errors.New("gap in the archive")
	ErrRange     = errors.New("time outside the restorable range")
	ErrAmbiguous = errors.New("several histories")
)

// A History is what one server, Raft group or cluster of shards has archived.
type History struct {
	ID      string
	Host    string         // that began it
	Spans   []archive.Span // the restorable instants, in order
	Missing []int          // shards that own slots, and have archived nothing
	// End is the newest instant that all shards have reported. It is after the last span if a gap lacks its checkpoint.
	End  int64
	Idle []Idle

	reported int64                       // without presumed idle time
	shards   map[int][]*archive.Contents // the oldest first
}

// Shards returns how many shards have written the history, or 0.
func (h *History) Shards() int {
	if h.shards[host.Unsharded] != nil {
		return 0
	}
	return len(h.shards)
}

// Read lists the histories of an archive, the oldest first. If id is not empty, it lists only that one.
func Read(ctx context.Context, b bucket.Bucket, id string) (histories []*History, _ error) {
	streams, err := archive.Streams(ctx, b)
	if err != nil {
		return nil, err
	}
	for _, s := range streams {
		if id != "" && s.History != id {
			continue
		}
		c, err := archive.ReadContents(ctx, b, s, false)
		if err != nil {
			return nil, err
		}
		i := slices.IndexFunc(histories, func(h *History) bool { return h.ID == s.History })
		if i < 0 {
			i, histories = len(histories), append(histories, &History{ID: s.History, Host: s.Host, shards: map[int][]*archive.Contents{}})
		}
		histories[i].shards[s.Shard] = append(histories[i].shards[s.Shard], c)
	}
	if len(histories) == 0 {
		return nil, fmt.Errorf("the archive has no history %q: see --list", id)
	}
	for _, h := range histories {
		h.examine()
	}
	return histories, nil
}

// examine fills in what the streams say.
func (h *History) examine() {
	for _, streams := range h.shards {
		for _, c := range streams {
			h.reported = max(h.reported, c.End())
		}
	}
	h.Idle = h.findIdle()
	h.measure()
}

// measure finds the instants that every shard can restore. A shard is not needed before it joined without slots, or after it
// gave them all away.
func (h *History) measure() {
	h.Spans, h.End = []archive.Span{{From: 1, To: math.MaxInt64}}, math.MaxInt64
	var newest *archive.Head
	for number, streams := range h.shards {
		var spans []archive.Span
		end := int64(0)
		for _, c := range streams {
			spans, end = append(spans, c.Reach()...), max(end, c.End())
			if c.Head != nil && (newest == nil || c.Head.Through > newest.Through) {
				newest = c.Head
			}
		}
		first, last := streams[0], streams[len(streams)-1]
		if number > 0 && first.NoSlots {
			joined := first.Created
			if len(spans) > 0 && spans[0].From < joined+maxRewind { // its first checkpoint
				joined = spans[0].From
			}
			spans = append(spans, archive.Span{From: 1, To: joined - 1})
		}
		if number > 0 && last.Head != nil && last.Head.NoSlots {
			spans, end = append(spans, archive.Span{From: end, To: math.MaxInt64}), math.MaxInt64
		}
		h.Spans, h.End = intersect(h.Spans, union(spans)), min(h.End, end)
	}
	if h.Shards() == 0 {
		return
	}
	needed := []int{0}
	if newest != nil {
		needed = append(needed, newest.Owners...)
	}
	h.Missing = slices.Compact(slices.DeleteFunc(needed, func(number int) bool { return h.shards[number] != nil }))
	if h.shards[0] == nil {
		h.Spans, h.End = nil, 0
	}
}

func union(spans []archive.Span) (joined []archive.Span) {
	slices.SortFunc(spans, func(a, b archive.Span) int { return cmp.Compare(a.From, b.From) })
	for _, s := range spans {
		if n := len(joined); n > 0 && s.From-1 <= joined[n-1].To {
			joined[n-1].To = max(joined[n-1].To, s.To)
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}

func intersect(a, b []archive.Span) (both []archive.Span) {
	for _, x := range a {
		for _, y := range b {
			if s := (archive.Span{From: max(x.From, y.From), To: min(x.To, y.To)}); s.From <= s.To {
				both = append(both, s)
			}
		}
	}
	return both
}

// Events returns the history's events, in order.
func (h *History) Events(ctx context.Context, b bucket.Bucket) (events []host.Event, _ error) {
	for _, number := range slices.Sorted(maps.Keys(h.shards)) {
		for _, c := range h.shards[number] {
			some, err := c.Events(ctx, b)
			if err != nil {
				return nil, err
			}
			events = append(events, some...)
		}
	}
	slices.SortStableFunc(events, func(a, b host.Event) int { return cmp.Compare(a.Time, b.Time) })
	seen := map[host.Event]bool{}
	return slices.DeleteFunc(slices.Clone(events), func(e host.Event) bool {
		repeated := seen[e] // an upload whose reply was lost is repeated
		seen[e] = true
		return repeated || e.Inferred && slices.ContainsFunc(events, func(o host.Event) bool { return explains(o, e) })
	}), nil
}

// explains reports whether a command has made the commit from which a flush was inferred.
func explains(command, inferred host.Event) bool {
	const longestTurn = 50_000
	return !command.Inferred && command.Shard == inferred.Shard && strings.HasPrefix(command.Command, "FLUSH") &&
		command.Time <= inferred.Time && inferred.Time-command.Time <= longestTurn
}

func (h *History) has(instant int64) bool {
	return slices.ContainsFunc(h.Spans, func(s archive.Span) bool { return s.Has(instant) })
}

// began returns when the first of its streams began.
func (h *History) began() int64 {
	first := int64(math.MaxInt64)
	for _, streams := range h.shards {
		first = min(first, streams[0].Created)
	}
	return first
}

// Reported returns the newest instant that any of its shards has reported.
func (h *History) Reported() int64 { return h.reported }

// Newest stands for the newest instant.
const Newest = math.MaxInt64

// Choose returns the history that has an instant, and that instant. now is the wall clock.
func Choose(histories []*History, until, now int64) (*History, int64, error) {
	if until == Newest {
		return chooseNewest(histories)
	}
	found := withInstant(histories, until, now)
	switch len(found) {
	case 0:
		return nil, 0, refuse(histories, until)
	case 1:
		return found[0], until, nil
	}
	return nil, 0, ambiguous(found)
}

// latest returns the history that was written last. rivals has that one, and those that were running when it began: it may be a drill,
// which has just outlived the original.
func latest(histories []*History) (h *History, rivals []*History) {
	h = slices.MaxFunc(histories, func(a, b *History) int { return cmp.Compare(a.Reported(), b.Reported()) })
	return h, slices.DeleteFunc(slices.Clone(histories), func(o *History) bool {
		return o != h && (o.began() > h.began() || o.Reported() <= h.began())
	})
}

func chooseNewest(histories []*History) (*History, int64, error) {
	h, rivals := latest(histories)
	h.presumeIdle(h.Reported()) // an idle shard does not hold the others back
	switch {
	case len(rivals) > 1:
		return nil, 0, ambiguous(rivals)
	case len(h.Missing) > 0:
		return nil, 0, fmt.Errorf("%w: shard %d has archived nothing: is archive-url set on all machines?", ErrGap, h.Missing[0])
	case len(h.Spans) == 0:
		return nil, 0, fmt.Errorf("%w: the newest history, %s, has no checkpoint yet. See --list", ErrGap, h.ID)
	}
	until := h.Spans[len(h.Spans)-1].To
	if until < h.End {
		return nil, 0, fmt.Errorf("%w: commits are missing between %s and %s, and no checkpoint follows. To lose them, use --until %[2]s",
			ErrGap, host.FormatTime(until), host.FormatTime(h.End))
	}
	return h, until, nil
}

func ambiguous(histories []*History) error {
	var names []string
	for _, h := range histories {
		names = append(names, fmt.Sprintf("%s (begun on %s at %s)", h.ID, h.Host, host.FormatTime(h.began())))
	}
	return fmt.Errorf("%w were written at the same time: %s. Choose one with --history", ErrAmbiguous, strings.Join(names, ", "))
}

// refuse says why no history has an instant.
func refuse(histories []*History, until int64) error {
	var spans []archive.Span
	end := int64(0)
	for _, h := range histories {
		spans, end = append(spans, h.Spans...), max(end, h.End)
	}
	spans = union(spans)
	next := slices.IndexFunc(spans, func(s archive.Span) bool { return s.From > until })
	switch {
	case len(spans) == 0:
		return fmt.Errorf("%w: there is no complete checkpoint. See --list", ErrGap)
	case next > 0:
		return fmt.Errorf("%w: nothing can be restored after %s and before %s", ErrGap,
			host.FormatTime(spans[next-1].To), host.FormatTime(spans[next].From))
	case next < 0 && until <= end:
		return fmt.Errorf("%w: nothing can be restored after %s", ErrGap, host.FormatTime(spans[len(spans)-1].To))
	}
	return fmt.Errorf("%w: %s is not between %s and %s", ErrRange, host.FormatTime(until), host.FormatTime(spans[0].From),
		host.FormatTime(spans[len(spans)-1].To))
}
