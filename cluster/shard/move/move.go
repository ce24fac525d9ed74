package move

import (
	"slices"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
)

// Kind is the type of a Message.
type Kind uint8

// The kinds, numbered as they are sent. Those before Accept go to the target.
const (
	Offer   Kind = iota + 1
	Data         // without records, it is a heartbeat
	Prepare      // has a place in the sequence of Data
	Commit
	Abort

	Accept
	Busy
	Refuse
	Ack
	Prepared
	Query
	Done
)

// A Message passes between the leaders of two shards.
type Message struct {
	Kind      Kind
	ID, Token uint64 // the token tells apart imports that duplicates of one offer have started
	Seq       uint64
	Time      int64 // the sender's server time, or that of the release, in unix us
	Echo      int64 // the Time of the message that this one answers
	LastWrite int64 `json:",omitempty"` // in Prepare: the source's; 0 from release 0.2
	Catalog   uint64
	Epoch     uint64
	Slots     *slots.Set
	Usage     engine.SlotUsage
	Reason    string
	Records   []byte `json:"-"`
}

// Host is the leader of a shard.
type Host interface {
	Uptime() time.Duration
	RoundTrip() time.Duration // to the other shards
	NowMicros() int64         // server time
	LastWrite() int64         // the server time of the newest write, which a copy of the store has as its timestamp
	Random() uint64
	Catalog() uint64 // version
	// Send must not block.
	Send(shard int, m Message)
	// Ended reports a move that has reached a final state.
	Ended(*Status)

	Ownership() *engine.Ownership
	// Save writes the ownership, even if it is unchanged. Once it is durable, it and all earlier writes are synced.
	Save(*engine.Ownership)
	// Written returns a number that Durable reaches when all writes so far are durable.
	Written() uint64
	Durable() uint64

	// Admit returns an error if the shard cannot store size more bytes.
	Admit(size int64) error
	Usage(*slots.Set) engine.SlotUsage
	Freeze(*slots.Set)
	Export(*slots.Set) Exporter
	Import(*slots.Set) Importer
	// Purge deletes some keys of the slots, and reports whether none is left.
	Purge(*slots.Set) bool
}

// Exporter is an engine.Exporter.
type Exporter interface {
	Next(chunk int) []byte
	Progress() (engine.ExportProgress, error)
	Close()
}

// Importer is an engine.Importer that runs its own units.
type Importer interface {
	Apply(records []byte) error
	Verify(engine.SlotUsage) error
}

// State is the stage of a move, as CLUSTER GETSLOTMIGRATIONS shows it.
type State string

// The states.
const (
	Queued     State = "queued"
	Connecting State = "connecting"
	Copying    State = "copying"
	Frozen     State = "frozen"
	Released   State = "released"
	Importing  State = "importing"
	InDoubt    State = "prepared"
	Succeeded  State = "success"
	Failed     State = "failed"
	Cancelled  State = "cancelled"
)

// Final reports whether the move has ended.
func (s State) Final() bool { return s == Succeeded || s == Failed || s == Cancelled }

// Status describes one side of a move.
type Status struct {
	engine.Handover
	Export                  bool
	State                   State
	Message                 string
	Created, Updated, Heard int64 // unix us
	Keys, KeysCopied        int
	Bytes, Unacked          int64
	Freeze                  time.Duration // the longest
}

const (
	heartbeat  = 200 * time.Millisecond // also the interval of retransmissions
	timeout    = 10 * time.Second       // of silence, after which a side gives up if it still may
	maxHistory = 256
)

// A Machine runs the moves of one shard during one leadership: at most one export and one import at a time.
type Machine struct {
	host    Host
	out     *export
	in      *imported
	queue   []*Status
	history []*Status // oldest first
	outbox  []heldMessage
	purging bool // there may be something to purge
}

// allow extends a time that suits a local network by so many round trips.
func (m *Machine) allow(local time.Duration, trips int) time.Duration {
	return local + time.Duration(trips)*m.host.RoundTrip()
}

type heldMessage struct {
	to      int
	written uint64
	Message
}

// New resumes what the durable state has left open.
func New(host Host) *Machine {
	m, o := &Machine{host: host, purging: true}, host.Ownership()
	if o.Released != nil {
		m.out = &export{Status: m.track(*o.Released, true, Released), frozenAt: host.Uptime()}
	}
	if o.Prepared != nil {
		m.in = &imported{Status: m.track(*o.Prepared, false, InDoubt)}
	}
	if m.Active() > 0 {
		host.Save(o) // a state that has survived kill -9 may still not be synced
	}
	return m
}

// Close ends the leadership.
func (m *Machine) Close() {
	if e := m.out; e != nil && e.data != nil {
		m.stopCopy(e)
	}
}

func (m *Machine) track(h engine.Handover, export bool, state State) *Status {
	now := m.host.NowMicros()
	s := &Status{Handover: h, Export: export, State: state, Created: now, Updated: now}
	if i := slices.IndexFunc(m.history, func(s *Status) bool { return s.State.Final() }); i >= 0 && len(m.history) >= maxHistory {
		m.history = slices.Delete(m.history, i, i+1)
	}
	m.history = append(m.history, s)
	return s
}

func (m *Machine) enter(s *Status, state State, message string) {
	s.State, s.Message, s.Updated = state, message, m.host.NowMicros()
	if state.Final() {
		s.Unacked, m.purging = 0, true
		m.host.Ended(s)
	}
}

func (m *Machine) save(change func(*engine.Ownership)) {
	o := *m.host.Ownership()
	change(&o)
	m.host.Save(&o)
}

// tell sends a message of a move once all writes so far are durable.
func (m *Machine) tell(s *Status, msg Message) {
	msg.ID, msg.Token = s.ID, s.Token
	m.outbox = append(m.outbox, heldMessage{s.Peer, m.host.Written(), msg})
}

// answer is tell for a move that this shard does not know.
func (m *Machine) answer(from int, to *Message, kind Kind, reason string) {
	if kind == Abort || kind == Done { // a former leader may not know the move either, but cannot commit this
		m.host.Save(m.host.Ownership())
	}
	m.outbox = append(m.outbox, heldMessage{from, m.host.Written(), Message{Kind: kind, ID: to.ID, Token: to.Token, Reason: reason}})
}

// Receive takes a message. Like Step, it must not be called while a unit is running or preempted.
func (m *Machine) Receive(from int, msg *Message) {
	if msg.Kind < Accept {
		m.fromSource(from, msg)
	} else {
		m.fromTarget(from, msg)
	}
}

// Step does a bounded amount of work, and reports whether more is ready.
func (m *Machine) Step() (more bool) {
	if m.out == nil && len(m.queue) > 0 {
		m.out, m.queue = &export{Status: m.queue[0], heard: m.host.Uptime()}, m.queue[1:]
		m.enter(m.out.Status, Connecting, "")
	}
	if m.out != nil {
		more = m.stepExport(m.out)
	}
	if m.in != nil {
		m.stepImport(m.in)
	}
	if m.purging {
		m.purge()
	}
	m.Flush()
	return more || m.purging
}

// Flush sends the messages whose writes have become durable.
func (m *Machine) Flush() {
	for len(m.outbox) > 0 && m.outbox[0].written <= m.host.Durable() {
		m.host.Send(m.outbox[0].to, m.outbox[0].Message)
		m.outbox = m.outbox[1:]
	}
}

func (m *Machine) purge() {
	o := m.host.Ownership()
	set := o.Leftover.Without(o.Slots)
	if m.in != nil {
		set = set.Without(m.in.Slots)
	}
	if o.Released != nil {
		set = set.Without(o.Released.Slots)
	}
	m.purging = set.Len() > 0
	if m.purging && m.host.Purge(&set) {
		m.save(func(o *engine.Ownership) { o.Leftover = o.Leftover.Without(set) })
		m.purging = false
	}
}

// Waits reports whether a command for a slot must wait. After the release, routing holds it until the new owner is known.
func (m *Machine) Waits(slot int, writes bool) bool {
	if e := m.out; e != nil && e.Slots.Has(slot) {
		return e.State == Frozen || e.State == Copying && writes && e.throttled
	}
	return m.Prepared() && m.in.Slots.Has(slot)
}

// A Stage changes whenever commands that wait should try again.
type Stage struct {
	out, in   State
	throttled bool
	heard     time.Duration // while writers are throttled, so that they do not time out
}

// Stage returns the present one.
func (m *Machine) Stage() (s Stage) {
	if e := m.out; e != nil {
		s.out, s.throttled = e.State, e.throttled
		if e.throttled {
			s.heard = e.heard.Truncate(heartbeat)
		}
	}
	if m.in != nil {
		s.in = m.in.State
	}
	return s
}

// Prepared reports whether hidden keys may be the only copy of their slots. They must not be flushed then.
func (m *Machine) Prepared() bool { return m.in != nil && m.in.State == InDoubt }

// Active returns the number of moves that have not ended.
func (m *Machine) Active() int {
	n := len(m.queue)
	if m.out != nil {
		n++
	}
	if m.in != nil {
		n++
	}
	return n
}

// Idle reports whether Step has nothing to do until a message arrives or a move starts.
func (m *Machine) Idle() bool { return m.Active() == 0 && len(m.outbox) == 0 && !m.purging }
