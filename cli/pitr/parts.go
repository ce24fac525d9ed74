package pitr

// Restoring each shard by itself, as far as its own archive goes. The stores need not agree on who owns a slot: package salvage
// makes a cluster of them.

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/persistence/archive"
)

// Find returns the history that was written last before an instant, whether or not all its shards reach that instant.
func Find(histories []*History, until, now int64) (*History, error) {
	found := withInstant(histories, until, now)
	if len(found) == 0 {
		begun := slices.DeleteFunc(slices.Clone(histories), func(h *History) bool { return h.began() > until })
		if len(begun) == 0 {
			return nil, refuse(histories, until)
		}
		_, found = latest(begun)
	}
	if len(found) > 1 {
		return nil, ambiguous(found)
	}
	return found[0], nil
}

// A Part is how far one shard, or an unsharded server, can be restored.
type Part struct {
	Shard   int
	Instant int64 // 0 if it has no checkpoint that is old enough
	End     int64 // after Instant if a gap follows
}

// Parts returns the newest instant of each shard, up to until.
func (h *History) Parts(until int64) (parts []Part) {
	for _, shard := range slices.Sorted(maps.Keys(h.shards)) {
		p := Part{Shard: shard}
		for _, c := range h.shards[shard] {
			p.End = max(p.End, min(c.End(), until))
			for _, span := range c.Reach() {
				if span.From <= until {
					p.Instant = max(p.Instant, min(span.To, until))
				}
			}
		}
		parts = append(parts, p)
	}
	return parts
}

// MayHaveCommitsAfter reports whether any shard has archived commits or a checkpoint after an instant.
func (h *History) MayHaveCommitsAfter(instant int64) bool {
	for _, streams := range h.shards {
		for _, c := range streams {
			if slices.ContainsFunc(c.Segments, func(s archive.Segment) bool { return s.Through > instant }) ||
				slices.ContainsFunc(c.Checkpoints, func(k archive.Checkpoint) bool { return k.From > instant }) {
				return true
			}
		}
	}
	return false
}

// RestorePart builds the store of one part, in the subdirectory of o.Dir that has the shard's number. It ignores o.Until, and returns
// how many commits it has replayed.
func RestorePart(ctx context.Context, o Options, p Part) (commits int, err error) {
	o.Until = p.Instant
	s := &store{Options: &o, shard: p.Shard, dir: backup.Dir(o.Dir, max(p.Shard, 0))}
	err = s.restore(ctx, s.sources())
	for i := 0; err == nil && i < len(s.held); i++ {
		err = s.apply(s.held[i])
	}
	return s.commits, cmp.Or(err, s.close())
}
