package trigger

// Stream consumers. The position is that of a consumer group with the registration's name. A stream has a job as long as
// entries follow that position, and each entry is a unit of its own.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/stream"
)

// streamChanged reacts to a change of a key under a consumer's prefix, which d.old and d.new describe.
func (d *Dispatcher) streamChanged(b *binding, e *Event, refusable bool) error {
	if e.Old.Type() == engine.TypeStream {
		d.countDiscarded(b)
	}
	if !refusable || e.New.Type() != engine.TypeStream {
		return nil
	}
	if b.Call == nil && !b.paused {
		return d.quarantined(b)
	}
	var before stream.Meta
	if d.old.SameObject(&d.new) {
		before = d.old.StreamMeta()
	}
	if d.new.StreamMeta().EntriesAdded == before.EntriesAdded {
		return nil
	}
	if lag := d.follow(b, e.Key, before); b.MaxLag > 0 && lag > b.MaxLag {
		return d.fail(b, "LAG more than "+itoa(b.MaxLag)+" entries of the stream would be waiting")
	}
	return nil
}

// group opens a stream and the consumer's group. The group is nil if either is missing.
func (d *Dispatcher) group(b *binding, key []byte) (engine.Stream, *stream.Group) {
	s, err := d.ks.DB(b.DB).StreamForUpdate(key)
	if err != nil || !s.Exists() {
		return s, nil
	}
	return s, s.Data().Group([]byte(b.Name))
}

// follow gives a stream its job, and returns the lag that max_lag limits. A new group begins after what the stream had before.
func (d *Dispatcher) follow(b *binding, key []byte, before stream.Meta) int64 {
	s, g := d.group(b, key)
	if !s.Exists() {
		return 0
	}
	if g == nil {
		read := int64(before.EntriesAdded)
		if before == (stream.Meta{}) { // what was removed before it got here is not lost
			var ok bool
			if read, ok = d.ungrouped[s.Data()]; !ok {
				read = removedEntries(s.Data())
			}
		}
		s.CreateGroup([]byte(b.Name), before.LastID, read)
		g = s.Data().Group([]byte(b.Name))
	}
	behind, added := g.LastID.Less(before.LastID), int64(before.EntriesAdded)
	if !behind && added > 0 && g.EntriesRead != added { // after XGROUP CREATE or SETID
		s.SetGroup(g, g.LastID, added)
	}
	if !d.hasJob(b, key) {
		d.put(d.queue(&b.Registration, b.DB), job{key: key, due: d.ks.Now()})
		if behind { // a refusal would undo the job, and the backlog would never shrink
			return 0
		}
	}
	return lag(s.Data(), g)
}

// lag returns how many entries wait. Those that XDEL has removed may count until the consumer has caught up.
func lag(s *stream.Stream, g *stream.Group) int64 {
	if !g.LastID.Less(s.Meta().LastID) {
		return 0
	}
	return max(0, min(int64(s.Meta().EntriesAdded)-g.EntriesRead, int64(s.Len())))
}

// nextEntry completes the event with the entry that is to be consumed. It returns false if there is none.
func (d *Dispatcher) nextEntry(b *binding, j *job, e *Event) bool {
	d.expire(b.DB, j.key)
	s, g := d.group(b, j.key)
	if g == nil || !g.LastID.Less(s.Data().Meta().LastID) {
		return false
	}
	data := s.Data()
	from, _ := g.LastID.Next()
	it := data.Range(from, stream.MaxID, false)
	added := int64(data.Meta().EntriesAdded)
	if !it.Next() {
		d.skip(b, &s, g, data.Meta().LastID, added)
		return false
	}
	e.ID = it.ID().AppendText(nil)
	e.Args, _ = stream.DecodePairs(nil, it.AppendPairs(nil))
	if it.ID() == data.FirstID() {
		d.skip(b, &s, g, g.LastID, removedEntries(data))
	} else if g.EntriesRead == stream.UnknownRead { // after XGROUP SETID
		d.skip(b, &s, g, g.LastID, added-unread(data, g))
	}
	if !j.about(string(e.ID)) {
		e.Attempt, j.args = 1, append(j.args[:0], e.ID)
	}
	return true
}

// skip moves a group over entries that were removed before their turn.
func (d *Dispatcher) skip(b *binding, s *engine.Stream, g *stream.Group, last stream.ID, read int64) {
	if g.EntriesRead != stream.UnknownRead {
		d.lose(b, read-g.EntriesRead)
	}
	s.SetGroup(g, last, read)
}

// consumed moves the group past the event's entry.
func (d *Dispatcher) consumed(b *binding, q *engine.Queue, e *Event) {
	s, g := d.group(b, e.Key)
	id, _ := stream.ParseID(e.ID, 0)
	meta := s.Data().Meta()
	s.SetGroup(g, id, min(g.EntriesRead+1, int64(meta.EntriesAdded)))
	if id.Less(meta.LastID) {
		d.put(q, job{key: e.Key, due: d.ks.Now()})
		return
	}
	d.skip(b, &s, g, id, int64(meta.EntriesAdded))
	q.Delete(e.Key)
}
