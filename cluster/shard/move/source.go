package move

// The source's side of a move.

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
)

const (
	chunk       = 64 << 10
	windowBytes = 1 << 20 // sent and not acknowledged
	windowCount = 64

	// Writers wait while their changes exceed maxChanged, unless the target has been silent for maxThrottle.
	maxChanged  = 2 << 20
	maxThrottle = 500 * time.Millisecond

	// The slots freeze when freezeBytes are left. If the rest has not shrunk for stallAcks acknowledgements, stallBytes do.
	freezeBytes = 256 << 10
	stallAcks   = 64
	stallBytes  = 32 << 20
	// A move fails when it has sent this much and four times its size after the scan.
	catchUpBytes = 1 << 30

	maxFreeze     = time.Second
	maxHeldFreeze = 50 * time.Millisecond // see Hold; it doubles with each attempt
	maxFreezes    = 10
	offerInterval = 20 * time.Millisecond
	maxSkew       = 20 * time.Millisecond
	// A slow answer can hide a skew as long as its delay. The target's time may not be further than this and a round trip after the
	// question's.
	maxLead = 250 * time.Millisecond
)

type export struct {
	*Status
	data Exporter // nil unless copying or frozen

	heard, resend time.Duration // uptimes: of the target's last message, and for the next heartbeat
	seq           uint64        // of the last Data or Prepare
	unacked       []int         // the sizes of the last of them
	asked         uint64        // seq of the last Prepare
	catalog       uint64        // the target's
	catalogOK     time.Duration // when that was last new enough
	skewLimit     time.Duration // until when an offer waits for the clocks
	throttled     bool

	least    int64 // the smallest rest since the scan
	stalled  int   // acknowledgements since then
	budget   int64 // see catchUpBytes
	frozenAt time.Duration
	refreeze time.Duration // the earliest uptime for the next freeze
	freezes  int
}

// Exporting returns the slots of the exports that have not ended.
func (m *Machine) Exporting() (set slots.Set) {
	for _, s := range m.queue {
		set = set.With(s.Slots)
	}
	if m.out != nil {
		set = set.With(m.out.Slots)
	}
	return set
}

// Start queues a move of slots that are owned and not among Exporting.
func (m *Machine) Start(set slots.Set, target int) {
	m.queue = append(m.queue, m.track(engine.Handover{ID: m.host.Random(), Peer: target, Slots: set}, true, Queued))
}

// Cancel ends the exports that have not committed, and returns their number.
func (m *Machine) Cancel() int {
	n := len(m.queue)
	for _, s := range m.queue {
		m.enter(s, Cancelled, "")
	}
	m.queue = nil
	if e := m.out; e != nil && e.State != Released {
		m.abort(e, Cancelled, "")
		n++
	}
	return n
}

// Hold takes the place of Step while a script is preempted or writes are paused. It keeps clients from waiting for that.
func (m *Machine) Hold() {
	if e := m.out; e != nil {
		e.throttled = false
		if e.State == Frozen && m.host.Uptime()-e.frozenAt > min(maxHeldFreeze<<(e.freezes-1), maxFreeze) {
			m.thaw(e, "a slow script or a pause delayed the handover")
		}
	}
	m.Flush()
}

func (m *Machine) stopCopy(e *export) {
	if e.State == Frozen {
		m.unfreeze(e)
	}
	e.data.Close()
	e.data = nil
}

func (m *Machine) unfreeze(e *export) {
	e.Freeze = max(e.Freeze, m.host.Uptime()-e.frozenAt)
	m.host.Freeze(&slots.Set{})
}

// thaw serves the slots again and continues to copy. A target that has prepared still takes data.
func (m *Machine) thaw(e *export, why string) {
	if e.freezes >= maxFreezes {
		m.abort(e, Failed, why)
		return
	}
	m.unfreeze(e)
	e.asked, e.stalled, e.refreeze = 0, 0, m.host.Uptime()+heartbeat
	m.enter(e.Status, Copying, why)
}

func (m *Machine) abort(e *export, state State, why string) {
	m.Close()
	m.out = nil
	m.enter(e.Status, state, why)
	m.tell(e.Status, Message{Kind: Abort, Reason: why})
}

// send does not wait for durability: what the source loses in a crash, it cannot release.
func (m *Machine) send(e *export, msg Message) {
	e.seq++
	msg.ID, msg.Token, msg.Seq, msg.Time = e.ID, e.Token, e.seq, m.host.NowMicros()
	n := len(msg.Records)
	e.unacked, e.resend = append(e.unacked, n), m.host.Uptime()+heartbeat
	e.Unacked, e.Bytes = e.Unacked+int64(n), e.Bytes+int64(n)
	m.host.Send(e.Peer, msg)
}

func (m *Machine) stepExport(e *export) (more bool) {
	switch now := m.host.Uptime(); {
	case e.State == Released:
		if now >= e.resend {
			e.resend = now + heartbeat
			m.tell(e.Status, Message{Kind: Commit, Epoch: m.host.Ownership().Epoch, Time: e.Time})
		}
	case now-e.heard > m.allow(timeout, 10):
		m.abort(e, Failed, "the target does not answer")
	case e.State != Connecting:
		return m.copy(e, now)
	case now >= e.resend:
		usage := m.host.Usage(&e.Slots)
		e.resend, e.Keys, e.budget = now+offerInterval, usage.Keys, catchUpBytes+4*usage.Bytes
		m.host.Send(e.Peer, Message{Kind: Offer, ID: e.ID, Slots: &e.Slots, Usage: usage, Time: m.host.NowMicros()})
	}
	return false
}

func drained(p engine.ExportProgress) bool { return p.Scanned && p.Changed+p.Copying == 0 }

func (m *Machine) copy(e *export, now time.Duration) (more bool) {
	p, err := e.data.Progress()
	if err != nil {
		m.abort(e, Failed, err.Error())
		return false
	}
	if more = !drained(p) && e.Unacked < windowBytes && len(e.unacked) < windowCount; more {
		records := e.data.Next(chunk)
		if len(records) > 0 {
			m.send(e, Message{Kind: Data, Records: records})
		}
		if p.Scanned {
			e.budget -= int64(len(records))
		}
		p, _ = e.data.Progress()
	}
	e.KeysCopied, e.Keys = p.Keys, max(e.Keys, p.Keys)
	e.throttled = p.Changed > maxChanged && now-e.heard < m.allow(maxThrottle, 2)
	if e.catalog >= m.host.Catalog() {
		e.catalogOK = now
	}
	switch {
	case e.State == Frozen && now-e.frozenAt > m.allow(maxFreeze, 8):
		m.thaw(e, "the target did not prepare in time")
	case e.State == Frozen:
		if drained(p) && (e.asked == 0 || e.asked != e.seq) {
			m.send(e, Message{Kind: Prepare, Usage: m.host.Usage(&e.Slots), LastWrite: m.host.LastWrite()})
			e.asked = e.seq
		}
	case now-e.catalogOK > m.allow(timeout, 10):
		m.abort(e, Failed, "the target's catalog is behind the source's")
	case e.budget < 0:
		m.abort(e, Failed, "big keys are replaced faster than they can be copied")
	case p.Scanned && e.caughtUp(p) && e.catalog >= m.host.Catalog() && now >= e.refreeze && now-e.heard < m.allow(heartbeat, 1):
		e.frozenAt, e.freezes = now, e.freezes+1
		m.host.Freeze(&e.Slots)
		m.enter(e.Status, Frozen, "")
		return m.copy(e, now)
	case now >= e.resend:
		m.send(e, Message{Kind: Data})
	}
	return more
}

func (e *export) caughtUp(p engine.ExportProgress) bool {
	rest := p.Changed + p.Copying + e.Unacked
	if rest < e.least {
		e.least, e.stalled = rest, 0
	}
	return rest <= freezeBytes || e.stalled >= stallAcks && rest <= stallBytes
}

func (m *Machine) fromTarget(from int, msg *Message) {
	e := m.out
	if e == nil || e.Peer != from || e.ID != msg.ID || e.State != Connecting && e.Token != msg.Token {
		if msg.Kind == Query {
			m.answer(from, msg, Abort, "the source no longer runs this move")
		}
		return
	}
	if msg.Kind == Query { // the next heartbeat answers it
		return
	}
	e.heard, e.Heard = m.host.Uptime(), m.host.NowMicros()
	switch {
	case e.State == Released:
		if msg.Kind == Done {
			m.save(func(o *engine.Ownership) { o.Released = nil })
			m.out, e.Freeze = nil, max(e.Freeze, e.heard-e.frozenAt)
			m.enter(e.Status, Succeeded, "")
		}
	case msg.Kind == Refuse:
		m.abort(e, Failed, msg.Reason)
	case msg.Kind == Busy:
		e.Message = msg.Reason
	case msg.Kind == Accept && e.State == Connecting:
		e.Token, e.catalog, e.catalogOK, e.least = msg.Token, msg.Catalog, e.heard, math.MaxInt64
		if m.clocksAgree(e, msg) {
			e.data = m.host.Export(&e.Slots)
			m.enter(e.Status, Copying, "")
		}
	case msg.Kind == Ack || msg.Kind == Prepared:
		for len(e.unacked) > 0 && e.seq-uint64(len(e.unacked)) < msg.Seq {
			e.Unacked, e.unacked = e.Unacked-int64(e.unacked[0]), e.unacked[1:]
		}
		e.catalog, e.stalled = max(e.catalog, msg.Catalog), e.stalled+1
		if msg.Kind == Prepared && msg.Seq == e.seq && e.State == Frozen && m.clocksAgree(e, msg) {
			m.release(e, msg)
		}
	}
}

// clocksAgree reports whether the target's time lies close enough to the round trip in which it was read. If not, the move
// waits for a while: clocks converge after a failover.
func (m *Machine) clocksAgree(e *export, msg *Message) bool {
	skew := time.Duration(max(msg.Echo-msg.Time, msg.Time-m.host.NowMicros())) * time.Microsecond
	if lead := time.Duration(msg.Time-msg.Echo) * time.Microsecond; lead > m.allow(maxLead, 1) {
		skew = lead
	}
	if skew <= maxSkew {
		return true
	}
	e.Message = fmt.Sprintf("the clocks of the shards differ by %v, more than %v", skew.Round(time.Millisecond), maxSkew)
	e.skewLimit = cmp.Or(e.skewLimit, e.heard+timeout)
	if e.State == Frozen {
		m.thaw(e, e.Message)
	} else if e.heard >= e.skewLimit {
		m.abort(e, Failed, e.Message)
	}
	return false
}

func (m *Machine) release(e *export, prepared *Message) {
	// A command without declared keys may have changed the frozen slots. The next step then sends that, and asks again.
	if p, err := e.data.Progress(); err != nil || !drained(p) {
		e.asked = 0
		return
	}
	if prepared.Catalog < m.host.Catalog() {
		m.thaw(e, "the catalog changed during the handover")
		return
	}
	e.Time, e.resend = m.host.NowMicros(), 0
	h := e.Handover
	m.save(func(o *engine.Ownership) {
		o.Slots, o.Leftover, o.Released = o.Slots.Without(h.Slots), o.Leftover.With(h.Slots), &h
		o.Epoch++
	})
	m.stopCopy(e)
	m.enter(e.Status, Released, "")
}
