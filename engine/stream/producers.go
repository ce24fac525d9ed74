package stream

// This file has idempotent producers: the recent messages of each, by which XADD IDMP detects a retry.
//
// A message has a position: the milliseconds of its entry, and a number that tells it from others of that time.
// Positions name the rows, and order the messages for expiry and eviction.
//
// A message ages from the time of its entry, or from when it was recorded if the entry's ID was ahead of the clock. The high bits of
// the number hold that time. They are zero in an undated message, which comes from an RDB payload or from 0.4.0.

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"slices"
)

// Bounds of Idempotence, and Redis's default for both settings.
const (
	MaxIdmpDuration = 86400
	MaxIdmpSize     = 10000
	DefaultIdmp     = 100
)

// counterBits is how many low bits of a position's number are not its time.
const counterBits = 20

const producerBytes, messageBytes = 400, 160

// Idempotence has the settings and counters of a stream's producers. It is zero until their first use.
type Idempotence struct {
	Duration          uint64 // seconds for which a message is remembered
	MaxSize           uint64 // messages per producer
	Added, Duplicates uint64
}

// Valid reports whether the settings are within their bounds.
func (i Idempotence) Valid() bool {
	return i.Duration >= 1 && i.Duration <= MaxIdmpDuration && i.MaxSize >= 1 && i.MaxSize <= MaxIdmpSize
}

// Message says which entry a producer has added under an idempotent ID. The entry may be gone.
type Message struct {
	Producer, Name string
	Entry          ID
}

type producer struct {
	name      string
	byName    map[string]ID // positions
	positions list[struct{}]
}

type producers struct {
	Idempotence
	byName   map[string]*producer
	messages list[Message] // by position
	bytes    int64
}

func (s *Stream) ensureProducers() *producers {
	if s.idmp == nil {
		s.idmp = &producers{byName: map[string]*producer{}}
	}
	return s.idmp
}

func (t *producers) memory() int64 {
	if t == nil {
		return 0
	}
	return t.bytes + int64(len(t.byName))*producerBytes
}

// Idempotent reports whether the stream has the rows of producers.
func (s *Stream) Idempotent() bool { return s.idmp != nil && s.idmp.Duration != 0 }

// Idempotence returns the settings and counters.
func (s *Stream) Idempotence() Idempotence {
	if s.idmp == nil {
		return Idempotence{}
	}
	return s.idmp.Idempotence
}

// SetIdempotence replaces the settings and counters.
func (s *Stream) SetIdempotence(i Idempotence) { s.ensureProducers().Idempotence = i }

// DropProducers removes the settings, counters and messages.
func (s *Stream) DropProducers() { s.idmp = nil }

// MessageExpired reports whether the message at a position is too old at now.
func (s *Stream) MessageExpired(at ID, now int64) bool {
	since := cmp.Or(at.Seq>>counterBits, at.Ms)
	return since <= uint64(now) && uint64(now)-since >= s.Idempotence().Duration*1000
}

// DateMessages makes the undated messages that are ahead of the clock age from now. It calls touch before it changes a position.
func (s *Stream) DateMessages(now int64, touch func(at ID)) {
	from := ID{Ms: uint64(now) + 1}
	if at, _, ok := s.NextMessage(from); !ok || at.Seq>>counterBits != 0 { // undated messages are the older ones
		return
	}
	for at, m, ok := s.NextMessage(from); ok; at, m, ok = s.NextMessage(ID{at.Ms, at.Seq + 1}) {
		if at.Seq>>counterBits == 0 {
			dated := s.DatedPosition(m.Entry, now)
			touch(at)
			touch(dated)
			s.DropMessage(at)
			s.PutMessage(dated, []byte(m.Producer), []byte(m.Name), m.Entry)
		}
	}
}

func (s *Stream) producer(name []byte) *producer {
	if s.idmp == nil {
		return nil
	}
	return s.idmp.byName[string(name)]
}

// FindMessage returns the position and entry of a message, even if it has expired.
func (s *Stream) FindMessage(producer, name []byte) (at, entry ID, ok bool) {
	if p := s.producer(producer); p != nil {
		if at, ok = p.byName[string(name)]; ok {
			entry = s.idmp.messages.find(at).v.Entry
		}
	}
	return at, entry, ok
}

// NextMessage returns the first message at or above a position.
func (s *Stream) NextMessage(from ID) (at ID, m Message, ok bool) {
	if s.idmp != nil {
		if x := s.idmp.messages.next(from); x != nil {
			return x.id, x.v, true
		}
	}
	return at, m, false
}

// OldestMessage returns how many messages a producer has, and the position of the first.
func (s *Stream) OldestMessage(producer []byte) (at ID, count int) {
	if p := s.producer(producer); p != nil {
		return p.positions.chunks[0][0].id, p.positions.n
	}
	return at, 0
}

// NewPosition returns the position for another message of an entry.
func (s *Stream) NewPosition(entry ID) ID {
	if x := s.ensureProducers().messages.before(ID{entry.Ms, MaxID.Seq}); x != nil && x.id.Ms == entry.Ms {
		return ID{entry.Ms, x.id.Seq + 1}
	}
	return ID{Ms: entry.Ms}
}

// DatedPosition is NewPosition for a message that is recorded at now.
func (s *Stream) DatedPosition(entry ID, now int64) ID {
	at := s.NewPosition(entry)
	at.Seq = max(at.Seq, min(entry.Ms, uint64(now))<<counterBits)
	return at
}

// PutMessage stores a message at a position. Its inverse is DropMessage.
func (s *Stream) PutMessage(at ID, from, name []byte, entry ID) {
	s.DropMessage(at)
	t, p := s.idmp, s.producer(from)
	if p == nil {
		p = &producer{name: string(from), byName: map[string]ID{}}
		t.byName[p.name] = p
	}
	m := Message{p.name, string(name), entry}
	p.byName[m.Name] = at
	p.positions.put(at, struct{}{})
	t.messages.put(at, m)
	t.bytes += m.memory()
}

// memory counts the producer's name each time, as the rows do.
func (m Message) memory() int64 { return int64(messageBytes + len(m.Producer) + len(m.Name)) }

// DropMessage removes the message at a position, if there is one.
func (s *Stream) DropMessage(at ID) {
	t := s.ensureProducers()
	x := t.messages.find(at)
	if x == nil {
		return
	}
	p := t.byName[x.v.Producer]
	if p.byName[x.v.Name] == at { // a follower may get the row of a reused name before the removal of the old one
		delete(p.byName, x.v.Name)
	}
	t.bytes -= x.v.memory()
	t.messages.remove(at)
	p.positions.remove(at)
	if p.positions.n == 0 {
		delete(t.byName, p.name)
	}
}

// Tracked counts the producers and messages that have not expired at now.
func (s *Stream) Tracked(now int64) (producers, messages int) {
	t := s.idmp
	if t == nil {
		return 0, 0
	}
	producers, messages = len(t.byName), t.messages.n
	for x := range t.messages.all {
		if !s.MessageExpired(x.id, now) {
			break
		}
		messages--
		if t.byName[x.v.Producer].positions.last().id == x.id {
			producers--
		}
	}
	return producers, messages
}

// Producers returns the sorted names of the producers.
func (s *Stream) Producers() []string {
	if s.idmp == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.idmp.byName))
}

// Messages returns the messages of one of Producers, oldest first.
func (s *Stream) Messages(producer string) iter.Seq[Message] {
	return func(yield func(Message) bool) {
		s.idmp.byName[producer].positions.all(func(x *item[struct{}]) bool { return yield(s.idmp.messages.find(x.id).v) })
	}
}

// AppendMessageKey appends the key of a message's row.
func AppendMessageKey(b []byte, at ID) []byte { return at.AppendBinary(append(b, RowMessage)) }

// DecodeIdempotence reads a row of kind RowIdempotence. It returns zero for a row of another size.
func DecodeIdempotence(value []byte) Idempotence {
	if len(value) != 32 {
		return Idempotence{}
	}
	word := binary.BigEndian.Uint64
	return Idempotence{word(value), word(value[8:]), word(value[16:]), word(value[24:])}
}

func (s *Stream) appendProducerRow(b []byte, k rowKey) ([]byte, bool) {
	if k.kind == RowMessage {
		at, m, ok := s.NextMessage(k.id)
		if !ok || at != k.id {
			return b, false
		}
		return append(binary.BigEndian.AppendUint64(appendText(b, m.Producer), m.Entry.Seq), m.Name...), true
	}
	if !s.Idempotent() {
		return b, false
	}
	for _, n := range [...]uint64{s.idmp.Duration, s.idmp.MaxSize, s.idmp.Added, s.idmp.Duplicates} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b, true
}

func (s *Stream) putProducerRow(k rowKey, value []byte) error {
	if i := DecodeIdempotence(value); k.kind == RowIdempotence && i.Valid() {
		s.SetIdempotence(i)
		return nil
	}
	if from, rest, ok := cutText(value); k.kind == RowMessage && ok && len(rest) >= 8 {
		s.PutMessage(k.id, from, rest[8:], ID{k.id.Ms, binary.BigEndian.Uint64(rest)})
		return nil
	}
	return fmt.Errorf("%w: producer state of %d bytes", ErrBadRow, len(value))
}

func (t *producers) check() error {
	if t == nil {
		return nil
	}
	for x := range t.messages.all {
		if p := t.byName[x.v.Producer]; p == nil || p.byName[x.v.Name] != x.id || len(p.byName) != p.positions.n {
			return fmt.Errorf("producer %q: message %q is not indexed once", x.v.Producer, x.v.Name)
		}
	}
	return t.messages.check()
}
