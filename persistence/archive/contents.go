package archive

// What an archive has, as far as the names of its objects tell.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
)

// Streams returns the streams of an archive, the oldest first. It fails if there is none.
func Streams(ctx context.Context, b bucket.Bucket) ([]Stream, error) {
	streams, err := readStreams(ctx, b)
	if err == nil && len(streams) == 0 {
		err = fmt.Errorf("%w: no evald has archived to this URL", ErrForeign)
	}
	return streams, err
}

func readStreams(ctx context.Context, b bucket.Bucket) (streams []Stream, _ error) {
	names, err := b.List(ctx, streamsDir, "")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		s := Stream{Name: name}
		if err := getJSON(ctx, b, streamsDir+"/"+name, &s); err == nil {
			streams = append(streams, s)
		} else if !errors.Is(err, fs.ErrNotExist) { // else it has just been pruned
			return nil, err
		}
	}
	slices.SortStableFunc(streams, func(a, b Stream) int { return cmp.Compare(a.Created, b.Created) })
	return streams, nil
}

// readHead returns nil if the stream has none.
func readHead(ctx context.Context, b bucket.Bucket, s Stream) (*Head, error) {
	head := new(Head)
	if err := getJSON(ctx, b, s.path(headObject), head); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return head, nil
}

func listCheckpoints(ctx context.Context, b bucket.Bucket, s Stream) (list []Checkpoint, _ error) {
	names, err := b.List(ctx, s.path(checkpointsDir), "")
	for _, name := range names {
		if c, ok := parseCheckpoint(name); ok {
			list = append(list, c)
		}
	}
	return list, err
}

// Contents lists a stream.
type Contents struct {
	Stream
	Head        *Head        // nil: none, or a corrupt one
	Checkpoints []Checkpoint // by number
	Segments    []Segment    // by After
}

// ReadContents lists a stream. With onlyNewest it leaves out the segments before the newest checkpoint.
func ReadContents(ctx context.Context, b bucket.Bucket, s Stream, onlyNewest bool) (_ *Contents, err error) {
	// In this order, so that a running writer cannot make a gap appear.
	c := &Contents{Stream: s}
	if c.Head, err = readHead(ctx, b, s); err != nil && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrForeign) {
		return nil, err
	}
	if c.Checkpoints, err = listCheckpoints(ctx, b, s); err != nil {
		return nil, err
	}
	after := ""
	if n := len(c.Checkpoints); onlyNewest && n > 0 {
		after = fmt.Sprintf("%016x", c.Checkpoints[n-1].Number)
	}
	names, err := b.List(ctx, s.path(commitsDir), after)
	for _, name := range names {
		if segment, ok := parseSegment(name); ok {
			c.Segments = append(c.Segments, segment)
		}
	}
	slices.SortStableFunc(c.Segments, func(a, b Segment) int { return cmp.Compare(a.After, b.After) })
	return c, err
}

// runs joins the segments, the head and the checkpoints where they touch. It leaves out the last segments if they have only overtaken
// an earlier one, which is not the case if the writer has closed the run before them, or a head or checkpoint is among them.
func (c *Contents) runs() (runs []Segment) {
	all := slices.Clone(c.Segments)
	if c.Head != nil {
		all = append(all, c.Head.segment())
	}
	for _, k := range c.Checkpoints {
		all = append(all, Segment{After: k.Number, Last: k.Position, Through: k.From})
	}
	slices.SortStableFunc(all, func(a, b Segment) int { return cmp.Compare(a.After, b.After) })
	for _, s := range all {
		if len(runs) == 0 || s.After > runs[len(runs)-1].Last.Number {
			runs = append(runs, s)
			continue
		}
		run := &runs[len(runs)-1]
		if run.Through = max(run.Through, s.Through); s.Last.Number > run.Last.Number {
			run.Last = s.Last
		}
	}
	for n := len(runs); n > 1 && !c.confirms(runs[n-2], runs[n-1]); n-- {
		runs = runs[:n-1]
	}
	return runs
}

// confirms reports whether commits are missing for good between a run and the last one.
func (c *Contents) confirms(before, last Segment) bool {
	return c.Head != nil && c.Head.Number >= last.After ||
		slices.ContainsFunc(c.Checkpoints, func(k Checkpoint) bool { return k.Number >= last.After }) ||
		slices.ContainsFunc(c.Segments, func(s Segment) bool { return s.After == s.Last.Number && s.After >= before.Last.Number })
}

// A Span is the instants from From to To, both included.
type Span struct{ From, To int64 }

// Has reports whether the span includes an instant.
func (s Span) Has(instant int64) bool { return s.From <= instant && instant <= s.To }

// Reach returns the instants that each checkpoint can restore.
func (c *Contents) Reach() []Span {
	runs, spans := c.runs(), make([]Span, len(c.Checkpoints))
	for i, k := range c.Checkpoints {
		for runs[0].Last.Number < k.Number {
			runs = runs[1:]
		}
		spans[i] = Span{k.From, runs[0].Through}
	}
	return spans
}

// End returns the newest instant of which the stream knows, whether or not it can be restored.
func (c *Contents) End() int64 {
	end := c.Created
	for _, run := range c.runs() {
		end = max(end, run.Through)
	}
	return end
}

// IdleUntil returns up to when the writer may still be running without a commit, or 0 if it was not idle when it last wrote. An idle
// writer reports only every few minutes, so End can be that much older.
func (c *Contents) IdleUntil() int64 {
	h := c.Head
	if h == nil || h.IdleFor == 0 ||
		slices.ContainsFunc(c.Segments, func(s Segment) bool { return s.After >= h.Number }) ||
		slices.ContainsFunc(c.Checkpoints, func(k Checkpoint) bool { return k.Number > h.Number }) {
		return 0
	}
	return h.Through + h.IdleFor.Microseconds()
}

// PresumeIdle extends Reach and End to an instant up to IdleUntil, and returns the instant until which the writer is known to have been
// idle. It returns 0 if it changes nothing. The presumption is wrong if the writer has made commits that never reached the archive.
func (c *Contents) PresumeIdle(instant int64) (known int64) {
	if instant > c.IdleUntil() || c.Head == nil || instant <= c.Head.Through {
		return 0
	}
	known = c.Head.Through
	c.Head.IdleFor -= time.Duration(instant-known) * time.Microsecond
	c.Head.Through = instant
	return known
}

// Events returns the stream's events.
func (s *Stream) Events(ctx context.Context, b bucket.Bucket) (events []host.Event, _ error) {
	names, err := b.List(ctx, s.path(eventsDir), "")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		var some []host.Event
		if err := getJSON(ctx, b, s.path(eventsDir+"/"+name), &some); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		events = append(events, some...)
	}
	return events, nil
}
