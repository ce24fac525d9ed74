package engine

import (
	"github.com/evald/evald/engine/stream"
)

// Stream is a stream opened for one command. It is valid until another key of the database is changed.
// Handlers read it through Data; everything that changes it is here.
//
// Changes of a consumer group are recorded by aside: as in Redis they neither wake blocked clients nor
// touch WATCH and tracking.
type Stream struct {
	value
	quiet bool // aside was recorded
}

// Stream opens key for reading.
func (db *DB) Stream(key []byte) (Stream, error) {
	v, err := db.open(key, TypeStream, false)
	return Stream{value: v}, err
}

// StreamForUpdate opens key for changing it.
func (db *DB) StreamForUpdate(key []byte) (Stream, error) {
	v, err := db.open(key, TypeStream, true)
	return Stream{value: v}, err
}

// Data returns the stream for reading, or nil if the key does not exist.
func (s *Stream) Data() *stream.Stream {
	if s.e == nil {
		return nil
	}
	_, o := s.object()
	return o.(*bigStream).s
}

// Create makes an empty stream. The key must be absent.
func (s *Stream) Create() { s.adopt(stream.New()) }

// adopt makes data the value of the key, which must be absent.
func (s *Stream) adopt(data *stream.Stream) { s.promote(KindStream, &bigStream{s.db.ks, data}) }

// aside records, before the change, that element sub changes in a way that concerns only consumer groups.
func (s *Stream) aside(sub []byte) {
	if !s.quiet && !s.touched {
		s.quiet = true
		s.db.aside(s.key)
	}
	s.db.ks.touchElement(entryObject(s.e), sub)
}

// TouchedGroups calls f with the streams that Touched leaves out because the unit has changed only their groups or producers.
func (ks *Keyspace) TouchedGroups(f func(db int, key []byte)) {
	for i := ks.unit.first; i < ks.turn.touches.Len(); i++ {
		if t := ks.turn.touches.At(i); t.kind == touchAside && t.db != hiddenID && !ks.foreignKey(ks.span(t.name)) {
			f(ks.byID[t.db].index, ks.span(t.name))
		}
	}
}

// mutate runs f on the stream and updates the memory count.
func (s *Stream) mutate(f func(data *stream.Stream)) {
	_, o := s.object()
	before := o.memory()
	f(o.(*bigStream).s)
	s.grew(o, before)
}

func (s *Stream) touchMeta() {
	var buf [1]byte
	s.touch(stream.AppendMetaKey(buf[:0]))
}

func (s *Stream) touchEntry(id stream.ID) {
	var buf [1 + stream.IDSize]byte
	s.touch(stream.AppendEntryKey(buf[:0], id))
}

func (s *Stream) asidePending(g *stream.Group, id stream.ID) {
	s.aside(stream.AppendPendingKey(make([]byte, 0, 64), g.Name, id))
}

func (s *Stream) asideGroup(name string) {
	s.aside(stream.AppendGroupKey(make([]byte, 0, 64), name))
}

func (s *Stream) asideConsumer(group, consumer string) {
	s.aside(stream.AppendConsumerKey(make([]byte, 0, 64), group, consumer))
}

// Add appends an entry. Its id must be above the last one, its pairs must have passed stream.CheckSize, and
// the key must exist.
//
// Only undo needs the meta row: a load counts the entries above its last id as added.
func (s *Stream) Add(id stream.ID, pairs [][]byte) {
	if s.db.ks.unit.undo {
		s.touchMeta()
	}
	var buf [1 + stream.IDSize]byte
	s.touchKey()
	s.db.ks.touchWith(entryObject(s.e), stream.AppendEntryKey(buf[:0], id), nil, false) // undo need not search for a new id
	for _, b := range pairs {
		s.db.ks.unit.bytes += len(b)
	}
	_, o := s.object()
	before := o.memory()
	o.(*bigStream).s.Append(id, pairs, s.db.ks.Limits.stream())
	s.grew(o, before)
	if o.(*bigStream).s.Idempotent() {
		s.expireMessages()
	}
}

// Delete removes an entry and reports whether it was there.
func (s *Stream) Delete(id stream.ID) bool {
	it := s.Data().Range(id, id, false)
	if !it.Next() {
		return false
	}
	s.touchMeta()
	var key [1 + stream.IDSize]byte
	var pairs [256]byte
	i, _ := s.object()
	s.db.ks.touchWith(i, stream.AppendEntryKey(key[:0], id), it.AppendPairs(pairs[:0]), true)
	s.mutate(func(data *stream.Stream) { data.Delete(id) })
	return true
}

// trimAtOnce is how many elements of a stream or list are removed between two yield points.
const trimAtOnce = 1000

// Trim removes entries from the front and returns how many.
func (s *Stream) Trim(spec stream.TrimSpec) (n int) {
	if n = s.cutFront(spec); spec.Limit > 0 {
		if spec.Limit -= int64(n); spec.Limit == 0 {
			return n
		}
	}
	step := spec // takes whole nodes, which go in any case
	step.Approximate, step.Limit = true, trimAtOnce
	for spec.Limit == 0 && (spec.ByID || uint64(s.Data().Len()) > spec.MaxLen+trimAtOnce) {
		removed := s.trim(step)
		if removed == 0 {
			break
		}
		n += removed
		s.db.ks.YieldPoint(removed * elementEffort)
	}
	return n + s.trim(spec)
}

func (s *Stream) trim(spec stream.TrimSpec) (n int) {
	var key, pairs []byte
	i, _ := s.object()
	s.mutate(func(data *stream.Stream) {
		n = data.Trim(spec, func(it *stream.Iterator) {
			if len(key) == 0 {
				s.touchMeta() // otherwise a load takes the removed entries for never added
			}
			key = stream.AppendEntryKey(key[:0], it.ID())
			if s.db.ks.unit.undo {
				pairs = it.AppendPairs(pairs[:0])
			}
			s.db.ks.touchWith(i, key, pairs, true)
		})
	})
	return n
}

// TrimFunc is Trim for the entries that allow accepts. allow may change pending entries.
func (s *Stream) TrimFunc(spec stream.TrimSpec, allow func(stream.ID) bool) int {
	first := true
	return s.Data().TrimFunc(spec, func(id stream.ID) bool {
		s.db.ks.YieldPoint(0)
		if !allow(id) {
			return false
		}
		if first {
			s.touchMeta() // see trim
			first = false
		}
		s.touchEntry(id)
		s.mutate(func(data *stream.Stream) { data.Remove(id) })
		return true
	})
}

// SetMeta replaces the meta data (XSETID).
func (s *Stream) SetMeta(m stream.Meta) {
	s.touchMeta()
	s.mutate(func(data *stream.Stream) { data.SetMeta(m) })
}

// CreateGroup adds a consumer group and reports whether it is new. The key must exist.
func (s *Stream) CreateGroup(name []byte, last stream.ID, entriesRead int64) bool {
	if s.Data().Group(name) != nil {
		return false
	}
	s.asideGroup(string(name))
	s.mutate(func(data *stream.Stream) { data.CreateGroup(name, last, entriesRead) })
	return true
}

// SetGroup sets the last delivered id of a group and its count of entries read.
func (s *Stream) SetGroup(g *stream.Group, last stream.ID, entriesRead int64) {
	s.asideGroup(g.Name)
	g.LastID, g.EntriesRead = last, entriesRead
}

// DestroyGroup removes a group with its consumers and pending entries. Unlike other changes of a group, it
// wakes the clients that wait for the group.
func (s *Stream) DestroyGroup(g *stream.Group) {
	eachPending(g, func(p stream.Pending) {
		s.asidePending(g, p.ID)
		s.db.ks.YieldPoint(0)
	})
	for _, c := range g.Consumers() {
		s.asideConsumer(g.Name, c.Name)
	}
	s.touch(stream.AppendGroupKey(nil, g.Name))
	s.mutate(func(data *stream.Stream) { data.DestroyGroup([]byte(g.Name)) })
}

// eachPending calls f for every pending entry of g. f must not change them.
func eachPending(g *stream.Group, f func(stream.Pending)) {
	p, ok := g.NextPending(stream.ID{})
	for ok {
		f(p)
		next, more := p.ID.Next()
		if !more {
			return
		}
		p, ok = g.NextPending(next)
	}
}

// Consumer returns the consumer of that name. If there is none, it makes one, last seen now.
func (s *Stream) Consumer(g *stream.Group, name []byte) (c *stream.Consumer, created bool) {
	if c = g.Consumer(name); c != nil {
		return c, false
	}
	s.asideConsumer(g.Name, string(name))
	s.mutate(func(*stream.Stream) { c, _ = g.CreateConsumer(name, s.db.ks.now) })
	return c, true
}

// See sets the time at which the consumer was last seen to now. If active, it also sets the time of its
// last successful read.
func (s *Stream) See(g *stream.Group, c *stream.Consumer, active bool) {
	now := s.db.ks.now
	if c.SeenTime == now && (!active || c.ActiveTime == now) {
		return
	}
	s.asideConsumer(g.Name, c.Name)
	if c.SeenTime = now; active {
		c.ActiveTime = now
	}
}

// DeleteConsumer removes a consumer with its pending entries, and returns the number of these.
func (s *Stream) DeleteConsumer(g *stream.Group, c *stream.Consumer) int {
	n := c.PendingCount()
	p, ok := g.NextPendingOf(c, stream.ID{})
	for ok {
		s.asidePending(g, p.ID)
		s.db.ks.YieldPoint(0)
		next, more := p.ID.Next()
		if !more {
			break
		}
		p, ok = g.NextPendingOf(c, next)
	}
	s.asideConsumer(g.Name, c.Name)
	s.mutate(func(*stream.Stream) { g.DeleteConsumer(c) })
	return n
}

// Advance records that the entry id was delivered to g.
func (s *Stream) Advance(g *stream.Group, id stream.ID) {
	if g.LastID.Less(id) {
		s.asideGroup(g.Name)
		s.Data().Advance(g, id)
	}
}

// SetPending adds the pending entry p, or replaces the one with its id.
func (s *Stream) SetPending(g *stream.Group, p stream.Pending) {
	s.asidePending(g, p.ID)
	s.mutate(func(*stream.Stream) { g.SetPending(p) })
}

// Ack removes a pending entry and reports whether it was there.
func (s *Stream) Ack(g *stream.Group, id stream.ID) bool {
	if _, ok := g.Pending(id); !ok {
		return false
	}
	s.asidePending(g, id)
	s.mutate(func(*stream.Stream) { g.Ack(id) })
	return true
}

// stream returns the limits of a stream's nodes.
func (l *Limits) stream() stream.Limits {
	return stream.Limits{NodeBytes: l.StreamNodeMaxBytes, NodeEntries: l.StreamNodeMaxEntries}
}

// bigStream is a stream. Its rows are those of package stream.
type bigStream struct {
	ks *Keyspace // for its limits
	s  *stream.Stream
}

func (b *bigStream) element(dst, sub []byte) ([]byte, bool) { return b.s.AppendRow(dst, sub) }
func (b *bigStream) putElement(sub, val []byte) error       { return b.s.Put(sub, val, b.ks.Limits.stream()) }
func (b *bigStream) dropElement(sub []byte) {
	if err := b.s.Drop(sub); err != nil {
		panic("engine: drop of a stream's element: " + err.Error())
	}
}
func (b *bigStream) elements(f func(sub, val []byte) bool) { b.s.EachRow(f) }
func (b *bigStream) length() int                           { return b.s.Len() }
func (b *bigStream) memory() int64                         { return b.s.Memory() + 16 }
func (b *bigStream) mustNotBeEmpty() bool                  { return false }
func (b *bigStream) check() error                          { return b.s.Check() }
