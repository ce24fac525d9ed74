package move

// The target's side of a move.

import (
	"cmp"
	"errors"
	"time"

	"github.com/evald/evald/engine"
)

// syncBytes is how much an import writes between two syncs, so that little is left to sync during the freeze.
const syncBytes = 8 << 20

type imported struct {
	*Status
	data          Importer // nil after an error or a change of leader
	seq           uint64
	synced        int64 // of Bytes
	heard, resend time.Duration
	commit        *Message // that waits for the clock
}

func (m *Machine) fromSource(from int, msg *Message) {
	if msg.Kind == Offer {
		m.offered(from, msg)
		return
	}
	in := m.in
	if in == nil || in.Peer != from || in.ID != msg.ID || in.Token != msg.Token {
		switch msg.Kind {
		case Commit: // the source releases only to a prepared import, so this one has ended in ownership
			m.answer(from, msg, Done, "")
		case Data, Prepare:
			m.answer(from, msg, Refuse, "the target no longer runs this move")
		}
		return
	}
	in.heard, in.Heard = m.host.Uptime(), m.host.NowMicros()
	in.resend = in.heard + 2*heartbeat
	switch {
	case msg.Kind == Commit:
		in.commit = msg
	case msg.Kind == Abort:
		m.giveUp(in, cmp.Or(msg.Reason, "the source cancelled the move"))
	case msg.Seq > in.seq:
		if err := m.take(in, msg); err != nil {
			in.data = nil
			m.tell(in.Status, Message{Kind: Refuse, Reason: err.Error()})
			if in.State != InDoubt {
				m.giveUp(in, err.Error())
			}
		}
	}
}

func (m *Machine) offered(from int, msg *Message) {
	if in := m.in; in == nil || in.Peer != from || in.ID != msg.ID {
		if kind, reason := m.objection(msg); kind != Accept {
			m.answer(from, msg, kind, reason)
			return
		}
		h, now := engine.Handover{ID: msg.ID, Token: m.host.Random() | 1, Peer: from, Slots: *msg.Slots}, m.host.Uptime()
		m.save(func(o *engine.Ownership) { o.Leftover = o.Leftover.With(h.Slots) })
		m.in = &imported{Status: m.track(h, false, Importing), data: m.host.Import(msg.Slots), heard: now, resend: now + heartbeat}
		m.in.Keys = msg.Usage.Keys
	}
	m.reply(m.in, Accept, msg)
}

// objection returns the answer to a new offer.
func (m *Machine) objection(offer *Message) (Kind, string) {
	o, set := m.host.Ownership(), offer.Slots
	switch {
	case set == nil || set.Without(o.Slots) != *set:
		return Refuse, "the target already owns some of the slots"
	case m.in != nil:
		return Busy, "the target is importing other slots"
	case m.purging || set.Without(o.Leftover) != *set:
		return Busy, "the target is cleaning up after another move"
	}
	if u := m.host.Usage(set); u.Keys+u.Records > 0 {
		return Refuse, "the target holds keys of these slots that no move has put there"
	}
	if err := m.host.Admit(offer.Usage.Bytes); err != nil {
		return Refuse, err.Error()
	}
	return Accept, ""
}

func (m *Machine) reply(in *imported, kind Kind, to *Message) {
	m.tell(in.Status, Message{Kind: kind, Seq: to.Seq, Echo: to.Time, Time: m.host.NowMicros(), Catalog: m.host.Catalog()})
}

// take applies a Data or Prepare that is not a duplicate.
func (m *Machine) take(in *imported, msg *Message) error {
	if in.data == nil || msg.Seq != in.seq+1 {
		return errors.New("the transfer was interrupted")
	}
	in.seq, in.Bytes = msg.Seq, in.Bytes+int64(len(msg.Records))
	if err := m.host.Admit(int64(len(msg.Records))); err != nil {
		return err
	}
	if err := in.data.Apply(msg.Records); err != nil {
		return err
	}
	if msg.Kind == Data {
		if in.Bytes-in.synced >= syncBytes {
			in.synced = in.Bytes
			m.host.Save(m.host.Ownership())
		}
		m.reply(in, Ack, msg)
		return nil
	}
	if err := in.data.Verify(msg.Usage); err != nil {
		return err
	}
	h := in.Handover
	// A recovery compares this with the timestamp of a copy of the source. After an outage that may be before msg.Time again.
	h.Time = cmp.Or(msg.LastWrite, msg.Time)
	m.save(func(o *engine.Ownership) { o.Prepared = &h })
	in.Keys, in.KeysCopied = msg.Usage.Keys, msg.Usage.Keys
	m.enter(in.Status, InDoubt, "")
	m.reply(in, Prepared, msg)
	return nil
}

func (m *Machine) giveUp(in *imported, why string) {
	if in.State == InDoubt {
		m.save(func(o *engine.Ownership) { o.Prepared = nil })
	}
	m.in = nil
	m.enter(in.Status, Failed, why)
}

func (m *Machine) stepImport(in *imported) {
	switch now := m.host.Uptime(); {
	case in.commit != nil && m.host.NowMicros() > in.commit.Time:
		m.save(func(o *engine.Ownership) {
			o.Slots, o.Leftover, o.Prepared = o.Slots.With(in.Slots), o.Leftover.Without(in.Slots), nil
			o.Epoch = max(o.Epoch, in.commit.Epoch) + 1
		})
		m.in = nil
		m.enter(in.Status, Succeeded, "")
		m.tell(in.Status, Message{Kind: Done})
	case in.commit != nil:
		in.Message = "waiting for the clock to pass the time of the release"
	case in.State != InDoubt && now-in.heard > m.allow(timeout, 10):
		m.giveUp(in, "the source does not answer")
	case now >= in.resend:
		in.resend = now + heartbeat
		m.tell(in.Status, Message{Kind: Query})
	}
}
