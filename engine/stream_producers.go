package engine

// The mutators of a stream's idempotent producers. Like those of groups, they are invisible to WATCH and blocked clients.

import (
	"cmp"

	"github.com/evald/evald/engine/stream"
)

// expireAtOnce is how many expired messages one new entry removes.
const expireAtOnce = 16

// Idempotence returns the settings and counters of a stream. Until their first use the settings are those of l.
func (l *Limits) Idempotence(s *stream.Stream) stream.Idempotence {
	if s.Idempotent() {
		return s.Idempotence()
	}
	return stream.Idempotence{
		Duration: uint64(cmp.Or(l.StreamIdmpDuration, stream.DefaultIdmp)),
		MaxSize:  uint64(cmp.Or(l.StreamIdmpMaxSize, stream.DefaultIdmp)),
	}
}

// SetIdempotence replaces the settings and counters. A change of the settings removes all messages.
func (s *Stream) SetIdempotence(i stream.Idempotence) {
	data := s.Data()
	if old := data.Idempotence(); old.Duration != i.Duration || old.MaxSize != i.MaxSize {
		for at, _, ok := data.NextMessage(stream.ID{}); ok; at, _, ok = data.NextMessage(at) {
			s.db.ks.YieldPoint(0)
			s.forget(at)
		}
	}
	s.aside([]byte{stream.RowIdempotence})
	data.SetIdempotence(i)
	data.DateMessages(s.db.ks.now, func(at stream.ID) { // those that 0.4.0 has stored
		s.db.ks.YieldPoint(0)
		s.asideMessage(at)
	})
}

// Remember records a producer's message. It replaces one of the same name, or else the oldest if the producer has its maximum.
func (s *Stream) Remember(producer, name []byte, entry stream.ID) {
	data := s.Data()
	i := s.db.ks.Limits.Idempotence(data)
	i.Added++
	s.SetIdempotence(i)
	at := data.DatedPosition(entry, s.db.ks.now)
	if old, _, ok := data.FindMessage(producer, name); ok {
		s.forget(old)
	} else if oldest, n := data.OldestMessage(producer); uint64(n) >= i.MaxSize {
		s.forget(oldest)
	}
	s.asideMessage(at)
	s.db.ks.unit.bytes += len(producer) + len(name)
	s.mutate(func(*stream.Stream) { data.PutMessage(at, producer, name, entry) })
}

func (s *Stream) asideMessage(at stream.ID) {
	var key [1 + stream.IDSize]byte
	s.aside(stream.AppendMessageKey(key[:0], at))
}

func (s *Stream) forget(at stream.ID) {
	s.asideMessage(at)
	s.mutate(func(data *stream.Stream) { data.DropMessage(at) })
}

// expireMessages frees some expired messages. Readers ignore those that are left.
func (s *Stream) expireMessages() {
	for range expireAtOnce {
		at, _, ok := s.Data().NextMessage(stream.ID{})
		if !ok || !s.Data().MessageExpired(at, s.db.ks.now) {
			return
		}
		s.forget(at)
	}
}
