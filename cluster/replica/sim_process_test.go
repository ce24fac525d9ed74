package replica

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/evald/evald/persistence/raftlog"
)

// This file is the simulator's node.go: it does for a core what the goroutines of a real node do, in simulated time.

// process is one run of evald on a machine.
type process struct {
	m      *machine
	w      *world
	core   *core
	log    *raftlog.Log
	server *simServer
	outbox outbox
	late   bool // the outbox holds something back
	dead   bool

	appends  []*raftpb.Message // for the log, in order
	writing  bool
	applies  []*raftpb.Message // for the tables, in order
	taking   bool
	reader   reader
	copying  bool
	informed int64 // true time at which a leader sent the newest message that this process has received

	truncated map[uint64]*raftpb.Entry // for the bug appliedAgain
}

// after calls f on this process when d has passed, and if it is stopped then, when it goes on.
func (p *process) after(d time.Duration, f func()) { p.w.after(d, func() { p.run(f) }) }

func (p *process) run(f func()) {
	switch {
	case p.dead:
	case p.m.stopped > p.w.now:
		p.w.after(time.Duration(p.m.stopped-p.w.now), func() { p.run(f) })
	default:
		f()
	}
}

// start begins a process on what the disk holds.
func (m *machine) start() {
	p := &process{m: m, w: m.w, truncated: map[uint64]*raftpb.Entry{}}
	rows := &m.tables.rows
	m.w.note("machine %d starts replica %x at entry %d", m.number, m.id, rows.index)
	var ms members
	err := ms.read(rows.members)
	if err == nil {
		p.log, err = raftlog.Open(raftlog.Options{
			FS: m.disk, Dir: "log", ID: m.id, New: !m.used, Index: rows.index, Term: rows.term, Members: ms.conf(),
			Snapshot:  func() (*raftpb.Snapshot, error) { return p.core.offer() },
			FileBytes: 32 << 10, MemoryBytes: 16 << 10, KeepBytes: m.w.keptLog,
		})
	}
	if err == nil {
		p.core, err = newCore(config{id: m.id, log: p.log, applied: rows.index, members: rows.members, now: m.now(), wall: m.wallClock(),
			timeout: m.w.electionTimeout()})
	}
	if err != nil {
		m.w.violation("machine %d cannot start: %v", m.number, err)
		return
	}
	m.process, m.used = p, true
	p.core.lead.batch.size = m.w.entrySize
	p.outbox.load = 1
	if m.w.bug == votesAfterRestart {
		p.core.refuses = 0
	}
	p.begin()
	p.after(m.w.between(0, 50*time.Millisecond), p.tick)
	p.join()
}

// begin begins a server on this process.
func (p *process) begin() {
	p.core.attach()
	p.server = newSimServer(p)
	s := p.server
	p.after(p.w.between(0, 50*time.Millisecond), func() {
		s.load()
		p.core.setHasKeyspace(true)
		s.wake()
	})
}

func (p *process) tick() {
	if p.w.chance(10) && p.m.stalled <= p.w.now {
		if err := p.log.Seal(); err != nil {
			p.w.violation("machine %d: seal the log: %v", p.m.number, err)
		}
	}
	p.core.space.low = p.w.now < p.m.low && !p.w.quiet
	p.core.setFull(p.w.now < p.m.full && !p.w.quiet)
	for _, other := range p.w.machines {
		if other != p.m {
			p.core.timing.roundTrips[other.id] = p.w.net.links.roundTrip
		}
	}
	p.core.tick(p.m.now())
	p.core.probe()
	p.pump()
	late := time.Duration(0)
	if p.w.chance(3) {
		late = p.w.between(0, 60*time.Millisecond)
	}
	p.after(time.Duration(float64(tickEvery)/p.m.clock.drift)+late, p.tick)
}

func (p *process) receive(m *raftpb.Message) {
	p.informed = max(p.informed, p.w.times.sent[m])
	p.core.step(p.m.now(), m)
	p.pump()
}

// pump does what the core wants done.
func (p *process) pump() {
	lease := p.core.reads.lease
	for work := p.core.ready(); !work.empty(); work = p.core.ready() {
		p.send(p.outbox.sift(p.m.now(), work.messages, p.core))
		p.appends = append(p.appends, work.appends...)
		p.applies = append(p.applies, work.applies...)
		for _, f := range work.calls {
			f()
		}
		for _, line := range work.lines {
			p.w.note("machine %d: %s", p.m.number, line)
		}
		if work.copyFrom != 0 {
			p.copy(work.copyFrom)
		}
	}
	if p.w.bug == leaseFromAnswer && p.core.reads.lease > lease {
		p.core.reads.lease = p.m.now() + leaseTicks*int64(tickEvery)
	}
	p.write()
	p.apply()
	p.server.wake()
}

func (p *process) send(messages []*raftpb.Message) {
	for _, m := range messages {
		p.w.watchVotes(m)
		p.noteSent(m)
		if to := p.w.byID(m.GetTo()); to != nil {
			p.w.net.send(p.m.number, to.number, m)
		}
	}
	if len(p.outbox.late) > 0 && !p.late {
		p.late = true
		p.after(lateTime, func() {
			p.late = false
			p.send(p.outbox.due(p.m.now(), p.core))
		})
	}
}

// write is the log's goroutine: one write and one sync for all that has come.
func (p *process) write() {
	if p.writing || len(p.appends) == 0 {
		return
	}
	p.writing = true
	batch := p.appends
	p.appends = nil
	sync, err := p.append(batch)
	if err != nil {
		p.w.violation("machine %d: write the log: %v", p.m.number, err)
		return
	}
	took := time.Duration(0)
	if p.w.bug == unsyncedLog {
		sync = false
	}
	if sync {
		took = p.w.between(50*time.Microsecond, 2*time.Millisecond)
		took = max(took, time.Duration(p.m.stalled-p.w.now))
	}
	p.after(took, func() {
		if sync {
			if err := p.log.Sync(); err != nil {
				p.w.violation("machine %d: sync the log: %v", p.m.number, err)
				return
			}
		}
		p.writing = false
		for _, m := range batch {
			for _, r := range m.GetResponses() {
				p.w.watchVotes(r)
			}
			p.core.finished(p.m.now(), m)
		}
		p.pump()
	})
}

// append writes messages to the log, if no bug is planted there.
func (p *process) append(batch []*raftpb.Message) (sync bool, err error) {
	written := slices.Clone(batch)
	for i, m := range batch {
		switch p.w.bug {
		case forgottenVote:
			written[i] = forget(m)
		case appliedBeforeReady:
			for _, e := range m.GetEntries() {
				if e.GetIndex() == p.m.tables.rows.index+1 && !changesMembers(e) {
					_ = p.take(e)
				}
			}
		case appliedAgain:
			if list := m.GetEntries(); len(list) > 0 {
				last, _ := p.log.LastIndex()
				old, _ := p.log.Entries(list[0].GetIndex(), last+1, 1<<20)
				for _, e := range old {
					p.truncated[e.GetIndex()] = e
				}
			}
		}
	}
	return p.log.Append(written...)
}

// apply is the applier's goroutine: the tables take committed entries.
func (p *process) apply() {
	if p.taking || len(p.applies) == 0 {
		return
	}
	p.taking = true
	m := p.applies[0]
	p.applies = p.applies[1:]
	p.after(p.w.between(10*time.Microsecond, 500*time.Microsecond), func() {
		for _, e := range m.GetEntries() {
			if err := p.take(e); err != nil {
				p.w.violation("machine %d: apply entry %d: %v", p.m.number, e.GetIndex(), err)
				return
			}
		}
		p.pump()
		busy := time.Duration(0)
		if p.w.chance(5) { // a server loads the tables
			busy = p.w.between(0, 50*time.Millisecond)
		}
		p.after(busy, func() {
			p.taking = false
			p.core.finished(p.m.now(), m)
			p.release()
			p.pump()
		})
	})
}

// take gives a committed entry to the tables.
func (p *process) take(e *raftpb.Entry) error {
	t := &p.m.tables.rows
	if e.GetIndex() <= t.index {
		if p.w.bug == appliedBeforeReady {
			return nil
		}
		return fmt.Errorf("the tables have entry %d already", t.index)
	}
	if p.w.chance(3) {
		p.m.tables.persist() // Pebble writes tables when it likes
	}
	if changesMembers(e) {
		row, err := p.core.changeMembers(p.m.now(), e)
		if err != nil {
			return err
		}
		if t.members = row; p.w.bug == unsealedChange {
			p.core.change.seal = min(p.core.change.seal, 1)
		}
	}
	rows, part, err := p.reader.next(e)
	if part && p.w.bug == halfUnit {
		t.index, t.term = e.GetIndex(), e.GetTerm()
	}
	if err != nil || part {
		return err
	}
	if old := p.truncated[e.GetIndex()]; old != nil && !changesMembers(old) {
		if again, _, err := new(reader).next(old); err == nil {
			_ = writeRows(t, again)
		}
	}
	if err := writeRows(t, rows); err != nil {
		return err
	}
	t.index, t.term = e.GetIndex(), e.GetTerm()
	return nil
}

// release writes the tables to disk now and then, and lets the log forget what they have.
func (p *process) release() {
	if p.log.Full() > p.m.tables.persisted.index {
		p.m.tables.persist()
	}
	if err := p.log.Release(p.m.tables.persisted.index, min(p.core.needed(), p.server.feed.index)); err != nil {
		p.w.violation("machine %d: release the WAL: %v", p.m.number, err)
	}
}

// copy copies the tables of another node. Then this process ends, and another one goes on with them.
func (p *process) copy(from uint64) {
	source := p.w.byID(from)
	if p.copying || source == nil {
		return
	}
	p.copying = true
	p.after(p.w.between(5*time.Millisecond, 300*time.Millisecond), func() {
		p.copying = false
		if source.process == nil || source.id != from || p.w.net.cut[source.number][p.m.number] || p.w.net.cut[p.m.number][source.number] {
			return
		}
		p.w.note("machine %d has copied the store of machine %d, entry %d", p.m.number, source.number, source.tables.rows.index)
		copied := source.tables.rows.clone()
		p.m.end()
		if copied.index > p.m.tables.rows.index { // as in peer.AdoptCopy
			p.m.tables.rows = copied
		}
		p.m.tables.persist()
		p.m.start()
	})
}
