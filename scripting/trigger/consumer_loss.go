package trigger

// Entries that a consumer has not reached. Trims and eviction leave them in the stream, and every other removal counts them as lost.

import (
	"bytes"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/stream"
)

// GuardStream is command.Env.GuardStream. The entries that it saves from a trim go with the first trim after their turn, so nothing
// but the consumer's group needs to be stored.
func (d *Dispatcher) GuardStream(c *command.Ctx, s *stream.Stream, adds bool, trim stream.TrimSpec) (stream.TrimSpec, error) {
	if !d.leads() {
		return trim, nil
	}
	key := c.Args[1]
	for _, b := range d.prefixes.groups[d.prefixes.match(c.DB.Index(), key)] {
		if b.Kind != Consumer {
			continue
		}
		g := s.Group([]byte(b.Name))
		if g == nil {
			if d.awaitsGroup(c, s, adds) {
				trim.Keep(stream.ID{})
			}
			continue
		}
		next, ok := g.LastID.Next()
		if !ok {
			continue
		}
		trim.Keep(next)
		if adds && d.overfull(s, g, trim) && (d.hasJob(b, key) || d.host.Muted(c)) { // see follow for an XADD that makes the job
			return trim, command.Error(d.fail(b, "LAG the stream cannot be trimmed, and its waiting entries take more than "+
				itoa(d.host.MaxBacklogMemory())+" bytes").Error())
		}
	}
	return trim, nil
}

// HasBacklog is engine.Keyspace.HasBacklog.
func (d *Dispatcher) HasBacklog(db int, key []byte, s *stream.Stream) bool {
	for _, b := range d.prefixes.groups[d.prefixes.match(db, key)] {
		if b.Kind != Consumer {
			continue
		}
		if g := s.Group([]byte(b.Name)); g != nil && s.Len() > 0 && g.LastID.Less(s.Meta().LastID) {
			return true
		}
	}
	return false
}

// awaitsGroup reports whether the running unit adds to a stream that lacks a consumer's group, which follow then creates.
func (d *Dispatcher) awaitsGroup(c *command.Ctx, s *stream.Stream, adds bool) bool {
	if _, ok := d.ungrouped[s]; ok {
		return true
	}
	if !adds || d.host.Muted(c) {
		return false
	}
	if d.ungrouped == nil {
		d.ungrouped = map[*stream.Stream]int64{}
	}
	d.ungrouped[s] = removedEntries(s)
	return true
}

// removedEntries returns how many entries a stream has had besides its present ones.
func removedEntries(s *stream.Stream) int64 { return int64(s.Meta().EntriesAdded) - int64(s.Len()) }

// overfull reports whether a group holds up the trim of an XADD, and its backlog has reached the limit. Without one, a producer
// that relies on its trims could fill the memory, and jobs do not run on a full server.
func (d *Dispatcher) overfull(s *stream.Stream, g *stream.Group, trim stream.TrimSpec) bool {
	waiting := lag(s, g)
	if waiting == 0 || trim.ByID && !g.LastID.Less(trim.MinID) || !trim.ByID && uint64(waiting) < trim.MaxLen {
		return false
	}
	share := float64(waiting) / float64(s.Len())
	return share*float64(s.Memory()) > float64(d.host.MaxBacklogMemory())
}

func (d *Dispatcher) hasJob(b *binding, key []byte) bool {
	_, ok := d.queue(&b.Registration, b.DB).Get(key)
	return ok
}

// lose counts entries as lost, unless the running unit is undone.
func (d *Dispatcher) lose(b *binding, n int64) {
	if n > 0 {
		b.lost += n
		d.ks.OnUndo(func() { b.lost -= n })
	}
}

// countDiscarded counts the backlog of the stream d.old, if the stream has left the consumer or lost its group.
func (d *Dispatcher) countDiscarded(b *binding) {
	s, deleted := d.old.StreamNow()
	g := s.Group([]byte(b.Name))
	switch {
	case g == nil:
		g = d.old.StreamGroup(b.Name)
	case d.old.SameObject(&d.new), !deleted && d.renamedWithin(b, s):
		return
	}
	if g != nil {
		d.lose(b, unread(s, g))
	}
}

// renamedWithin reports whether the running unit has given a stream another name that the consumer covers.
func (d *Dispatcher) renamedWithin(b *binding, s *stream.Stream) bool {
	for _, edit := range d.history.Edits {
		if name := edit.Key.Name; bytes.HasPrefix(name, []byte(b.Prefix)) && d.ks.DB(b.DB).PeekStream(name) == s {
			return true
		}
	}
	return false
}

// unread returns how many entries a group has neither read nor counted as lost.
func unread(s *stream.Stream, g *stream.Group) (n int64) {
	switch {
	case !g.LastID.Less(s.Meta().LastID):
		return 0
	case g.EntriesRead != stream.UnknownRead:
		return int64(s.Meta().EntriesAdded) - g.EntriesRead
	}
	from, _ := g.LastID.Next() // after XGROUP SETID
	for it := s.Range(from, stream.MaxID, false); it.Next(); {
		n++
	}
	return n
}
