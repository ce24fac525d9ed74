package stream

// This file has consumer groups: which entries were delivered to whom and are not acknowledged yet.

import (
	"math"
	"slices"
	"sort"
)

// UnknownRead is the value of Group.EntriesRead when the counter is not known.
const UnknownRead = -1

// Group is a consumer group. The caller may set LastID and EntriesRead (XGROUP SETID, undo).
type Group struct {
	Name        string
	LastID      ID    // last entry delivered
	EntriesRead int64 // entries delivered in the stream's life, or UnknownRead

	stream    *Stream // it counts the group's bytes
	pending   list[delivery]
	consumers []*Consumer // by name
	numbered  []*Consumer // by number - 1; nil: the number is vacant
	vacant    []int
	released  int // pending entries without a consumer
	idle      *idleIndex
}

// memory returns how many bytes the group takes.
func (g *Group) memory() int64 {
	return groupBytes + int64(len(g.consumers))*consumerBytes + int64(g.pending.n)*pendingBytes
}

// Consumer is one reader of a group. The caller may set its times.
type Consumer struct {
	Name       string
	SeenTime   int64 // last attempt to read or claim, ms
	ActiveTime int64 // last successful one, ms, -1 for none

	pending list[struct{}]
	number  int // in its group, from 1
}

// A delivery has no pointer, so the collector does not scan pending entries.
type delivery struct {
	consumer int // its number, or 0
	time     int64
	count    int64
}

// Pending is an entry that was delivered and not acknowledged.
type Pending struct {
	ID       ID
	Consumer *Consumer // nil if XNACK has released the entry; Time is 0 then
	Time     int64     // last delivery, ms
	Count    int64     // deliveries
}

// Groups returns the groups ordered by name. The slice belongs to the stream.
func (s *Stream) Groups() []*Group { return s.groups }

func (s *Stream) groupIndex(name []byte) (int, bool) {
	i := sort.Search(len(s.groups), func(i int) bool { return s.groups[i].Name >= string(name) })
	return i, i < len(s.groups) && s.groups[i].Name == string(name)
}

// Group returns the group of that name, or nil.
func (s *Stream) Group(name []byte) *Group {
	if i, ok := s.groupIndex(name); ok {
		return s.groups[i]
	}
	return nil
}

// CreateGroup adds a group. If the group exists, it stays as it is and ok is false. CreateGroup touches the
// group; its inverse is DestroyGroup.
func (s *Stream) CreateGroup(name []byte, last ID, entriesRead int64) (g *Group, ok bool) {
	i, found := s.groupIndex(name)
	if found {
		return s.groups[i], false
	}
	g = &Group{Name: string(name), LastID: last, EntriesRead: entriesRead, stream: s}
	s.groups = slices.Insert(s.groups, i, g)
	s.held += groupBytes
	return g, true
}

// DestroyGroup removes a group and returns it, or nil. It touches the group, its consumers and its pending
// entries.
func (s *Stream) DestroyGroup(name []byte) *Group {
	i, ok := s.groupIndex(name)
	if !ok {
		return nil
	}
	g := s.groups[i]
	s.groups = slices.Delete(s.groups, i, i+1)
	s.held -= g.memory()
	return g
}

// Consumers returns the consumers ordered by name. The slice belongs to the group.
func (g *Group) Consumers() []*Consumer { return g.consumers }

func (g *Group) consumerIndex(name []byte) (int, bool) {
	i := sort.Search(len(g.consumers), func(i int) bool { return g.consumers[i].Name >= string(name) })
	return i, i < len(g.consumers) && g.consumers[i].Name == string(name)
}

// Consumer returns the consumer of that name, or nil.
func (g *Group) Consumer(name []byte) *Consumer {
	if i, ok := g.consumerIndex(name); ok {
		return g.consumers[i]
	}
	return nil
}

// CreateConsumer adds a consumer that was seen at now and never active. If the consumer exists, it stays as
// it is and ok is false. CreateConsumer touches the consumer; its inverse is DeleteConsumer.
func (g *Group) CreateConsumer(name []byte, now int64) (c *Consumer, ok bool) {
	i, found := g.consumerIndex(name)
	if found {
		return g.consumers[i], false
	}
	c = &Consumer{Name: string(name), SeenTime: now, ActiveTime: -1}
	g.insertConsumer(i, c)
	return c, true
}

func (g *Group) insertConsumer(i int, c *Consumer) {
	if last := len(g.vacant) - 1; last >= 0 {
		c.number, g.vacant = g.vacant[last], g.vacant[:last]
		g.numbered[c.number-1] = c
	} else {
		g.numbered = append(g.numbered, c)
		c.number = len(g.numbered)
	}
	g.consumers = slices.Insert(g.consumers, i, c)
	g.stream.held += consumerBytes
}

// DeleteConsumer acknowledges the pending entries of a consumer and removes the consumer. It touches these
// entries and then the consumer.
func (g *Group) DeleteConsumer(c *Consumer) {
	for x := c.pending.last(); x != nil; x = c.pending.last() {
		if _, ok := g.Ack(x.id); !ok {
			panic("stream: pending entry of a consumer is unknown to its group")
		}
	}
	i, ok := g.consumerIndex([]byte(c.Name))
	if !ok || g.consumers[i] != c {
		panic("stream: deleted a consumer of another group")
	}
	g.consumers = slices.Delete(g.consumers, i, i+1)
	g.numbered[c.number-1], g.vacant = nil, append(g.vacant, c.number)
	g.stream.held -= consumerBytes
}

// PendingCount returns the group's number of pending entries.
func (g *Group) PendingCount() int { return g.pending.n }

// PendingCount returns the consumer's number of pending entries.
func (c *Consumer) PendingCount() int { return c.pending.n }

func (g *Group) resolve(x *item[delivery]) Pending {
	p := Pending{ID: x.id, Time: x.v.time, Count: x.v.count}
	if x.v.consumer > 0 {
		p.Consumer = g.numbered[x.v.consumer-1]
	}
	return p
}

// Pending returns the pending entry id.
func (g *Group) Pending(id ID) (p Pending, ok bool) {
	if x := g.pending.find(id); x != nil {
		return g.resolve(x), true
	}
	return Pending{}, false
}

// NextPending returns the first pending entry at or above from. A walk that goes on with ID.Next allows
// changes in between.
func (g *Group) NextPending(from ID) (p Pending, ok bool) {
	if x := g.pending.next(from); x != nil {
		return g.resolve(x), true
	}
	return Pending{}, false
}

// LastPending returns the pending entry with the largest ID.
func (g *Group) LastPending() (p Pending, ok bool) {
	if x := g.pending.last(); x != nil {
		return g.resolve(x), true
	}
	return Pending{}, false
}

// NextPendingOf is NextPending among the entries of c.
func (g *Group) NextPendingOf(c *Consumer, from ID) (p Pending, ok bool) {
	x := c.pending.next(from)
	if x == nil {
		return Pending{}, false
	}
	return g.Pending(x.id)
}

// SetPending stores the pending entry p, which may be new, changed, or moved to another consumer of the
// group. It returns the previous entry. It touches the pending entry; its inverse is SetPending(old), or
// Ack if there was none.
func (g *Group) SetPending(p Pending) (old Pending, had bool) {
	d := delivery{count: p.Count}
	if p.Consumer != nil {
		d.consumer, d.time = p.Consumer.number, p.Time
	}
	p.Time = d.time
	x := g.pending.find(p.ID)
	if x == nil {
		g.pending.put(p.ID, d)
		g.idle.add(p)
		g.attach(p)
		g.stream.held += pendingBytes
		return Pending{}, false
	}
	old = g.resolve(x)
	x.v = d
	if old.Time != p.Time {
		g.idle.remove(old)
		g.idle.add(p)
	}
	if old.Consumer != p.Consumer {
		g.detach(old)
		g.attach(p)
	}
	return old, true
}

func (g *Group) attach(p Pending) {
	if p.Consumer == nil {
		g.released++
	} else {
		p.Consumer.pending.put(p.ID, struct{}{})
	}
}

func (g *Group) detach(p Pending) {
	if p.Consumer == nil {
		g.released--
	} else {
		p.Consumer.pending.remove(p.ID)
	}
}

// ReleasedCount returns how many pending entries have no consumer.
func (g *Group) ReleasedCount() int { return g.released }

// HasReleased reports whether a group has a pending entry without a consumer.
func (s *Stream) HasReleased() bool {
	return slices.ContainsFunc(s.groups, func(g *Group) bool { return g.released > 0 })
}

// Owner returns the consumer's name, or "" for a released entry.
func (p Pending) Owner() string {
	if p.Consumer == nil {
		return ""
	}
	return p.Consumer.Name
}

// Ack removes the pending entry id and returns it. It touches the pending entry; its inverse is SetPending.
func (g *Group) Ack(id ID) (old Pending, ok bool) {
	x := g.pending.find(id)
	if x == nil {
		return Pending{}, false
	}
	old = g.resolve(x)
	g.pending.remove(id)
	g.idle.remove(old)
	g.detach(old)
	g.stream.held -= pendingBytes
	return old, true
}

// Advance records that the entry id, which exists, was delivered to g. If id is above LastID, it updates
// LastID and EntriesRead and returns true. It touches the group.
func (s *Stream) Advance(g *Group, id ID) bool {
	if !g.LastID.Less(id) {
		return false
	}
	if g.EntriesRead != UnknownRead && !g.LastID.Less(s.first) && !s.tombstonesFrom(g.LastID) {
		g.EntriesRead = read(uint64(g.EntriesRead) + 1)
	} else if s.meta.EntriesAdded > 0 {
		g.EntriesRead = s.EstimateRead(id)
	}
	g.LastID = id
	return true
}

// Lag returns how many entries g has yet to read. ok is false if deleted entries make the number unknown.
func (s *Stream) Lag(g *Group) (lag int64, ok bool) {
	added := int64(s.meta.EntriesAdded)
	if added == 0 || s.length == 0 {
		return 0, true
	}
	if g.LastID.Less(s.first) && s.meta.MaxDeletedID.Less(s.first) {
		return int64(s.length), true // entries that were trimmed unread will not be delivered
	}
	if g.EntriesRead != UnknownRead && !s.tombstonesFrom(g.LastID) {
		return added - g.EntriesRead, true
	}
	if read := s.EstimateRead(g.LastID); read != UnknownRead {
		return added - read, true
	}
	return 0, false
}

// tombstonesFrom reports whether the largest ID ever deleted lies at or above id and not before the first entry.
func (s *Stream) tombstonesFrom(id ID) bool {
	deleted := s.meta.MaxDeletedID
	return s.length > 0 && !deleted.IsZero() && !deleted.Less(s.first) && !deleted.Less(id)
}

// EstimateRead returns how many entries up to id were ever added. It returns UnknownRead if deletions, or
// an ID between the first and the last, leave the number open. XGROUP's ENTRIESREAD and XINFO's lag use it.
func (s *Stream) EstimateRead(id ID) int64 {
	added := s.meta.EntriesAdded
	switch c := id.Compare(s.meta.LastID); {
	case added == 0:
		return 0
	case s.length == 0 && c <= 0, c == 0:
		return read(added)
	case c > 0, !id.IsZero() && id.Less(s.meta.MaxDeletedID):
		return UnknownRead
	}
	if deleted := s.meta.MaxDeletedID; deleted.IsZero() || deleted.Less(s.first) {
		switch id.Compare(s.first) {
		case -1:
			return read(added - uint64(s.length))
		case 0:
			return read(added - uint64(s.length) + 1)
		}
	}
	return UnknownRead
}

// LimitRead returns n, or the number of entries ever added if that is less. A larger count would make the lag negative.
func (s *Stream) LimitRead(n int64) int64 { return min(n, read(s.meta.EntriesAdded)) }

func read(n uint64) int64 { return int64(min(n, math.MaxInt64)) }
