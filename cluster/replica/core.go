package replica

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// core decides for one replica. Its caller tells it what has happened: tick, step, finished, and what the server asks (leader.go,
// reads.go). After each of these it calls ready, and does what that returns:
//
//	messages  -> other nodes, at once
//	appends   -> the log, in order. When they are on disk: finished
//	applies   -> the tables, in order (see changeMembers for entries that change the members). Then: finished
//
// Times are those of a clock of this machine that never runs back, in ns.
type core struct {
	id  uint64
	raw *raft.RawNode
	log raft.Storage

	now      int64
	ticks    int64 // since the start
	lastTick int64
	started  int64

	// What the newest Ready said of this node.
	state    raft.StateType
	leader   uint64
	term     uint64
	commit   uint64
	first    uint64 // the first entry of this node's present lead, 0 while it does not lead
	readable uint64 // committed, and in this node's log
	applied  uint64 // the tables have it

	// refuses is the tick until which this node votes for nobody: the leader that it has heard may hold a lease for so long.
	// After a start this node no longer knows whom it heard.
	refuses     int64
	hasKeyspace bool // so this node may become a candidate
	full        bool // the disk has no room for the leader's entries

	members      members
	lead         leaderState
	figures      figures
	large        large
	reads        reads
	disk         disk
	change       change
	transferring transferState
	spares       []uint64         // see spare.go
	heard        map[uint64]int64 // when a message of a node came last
	pulses       map[uint64]pulse // the last other sign of life of its process
	listening    map[uint64]int64 // see listened
	news         news

	placement  placement
	timing     timing
	flow       flow
	retentions map[uint64]retention // by node

	time      *timekeeper
	staleness staleness
	space     space
	stall     stall
	formats   map[uint64]formatReport // by node
	outdated  map[uint64]uint64       // by member: the term in which it reported a format below storeformat.Minimum
	raised    bool                    // the store or the log has reached storeformat.Minimum

	marks [60]uint64 // what was committed at the end of each of the last seconds, the newest first

	out     []*raftpb.Message // the rest is for the next work
	calls   []func()
	lines   []string
	copies  uint64
	renewed bool
}

// config is what a core is made from.
type config struct {
	id      uint64
	log     raft.Storage // its InitialState has the voters as of applied
	applied uint64       // index of the newest entry that the tables have
	members []byte       // the tables' row of members, nil if there is none yet
	now     int64
	wall    int64         // unix ns
	timeout time.Duration // of elections; 0: the default
	noVote  bool
}

func newCore(o config) (*core, error) {
	c := &core{id: o.id, log: o.log, now: o.now, lastTick: o.now, started: o.now, applied: o.applied, readable: o.applied,
		refuses: electionTicks, heard: map[uint64]int64{}, pulses: map[uint64]pulse{}, renewed: true,
		formats: map[uint64]formatReport{}, retentions: map[uint64]retention{}, listening: map[uint64]int64{},
		outdated: map[uint64]uint64{}}
	c.timing = timing{configured: o.timeout, timeout: max(o.timeout, minElectionTimeout), roundTrips: map[uint64]time.Duration{}}
	c.placement = placement{priority: defaultPriority, noVote: o.noVote, willing: o.now + int64(steadyTime), distrust: map[uint64]distrust{}}
	c.space = space{reports: map[uint64]spaceReport{}, growth: unlimited, removals: unlimited}
	c.time = &timekeeper{appended: o.now, wall: o.wall - o.now, reports: map[uint64]wallReport{}}
	if err := c.members.read(o.members); err != nil {
		return nil, err
	}
	hs, _, err := o.log.InitialState()
	if err != nil {
		return nil, err
	}
	c.term, c.commit = hs.GetTerm(), hs.GetCommit()
	c.timing.startTerm = c.term
	c.raw, err = raft.NewRawNode(&raft.Config{
		ID: o.id, Storage: o.log, Applied: o.applied, ElectionTick: electionTicks, HeartbeatTick: heartbeatTicks,
		AsyncStorageWrites: true, PreVote: true, CheckQuorum: true, DisableProposalForwarding: true, StepDownOnRemoval: true,
		MaxSizePerMsg: 1 << 20, MaxCommittedSizePerReady: 16 << 20, MaxInflightMsgs: 256,
		MaxInflightBytes: 8 << 20, // older entries are read from the disk, and the server waits for that
		Logger:           quiet{},
	})
	if err != nil {
		return nil, err
	}
	c.lead.batch.reset()
	if c.members.alone(o.id) {
		err = c.raw.Campaign() // there is nobody to wait for
	}
	return c, err
}

// tick is called every 50 ms. Ticks that come too late are left out: nothing may make several of them follow each other.
func (c *core) tick(now int64) {
	c.now = now
	if now-c.lastTick < int64(tickEvery) {
		return
	}
	gap := time.Duration(now - c.lastTick)
	c.notePause(gap)
	c.listen(gap)
	c.lastTick = now
	c.ticks++
	if c.ticks%int64(time.Second/tickEvery) == 0 {
		copy(c.marks[1:], c.marks[:])
		c.marks[0] = c.commit
	}
	c.tickRaft()
	c.measureFlow()
	c.watchReadiness()
	c.watchStall()
	c.time.compareWalls(now, c.id, c.members.Voters)
	c.expireReads()
	if c.state == raft.StateLeader && c.ticks%heartbeatTicks == 0 {
		c.heartbeat()
	}
	if c.state == raft.StateLeader {
		c.retryCopies()
		c.endChange()
		c.promote()
		c.demote()
		c.watchDisk()
		c.watchSpace()
		c.chooseSpares()
	}
}

// fromNodes are the messages that a node takes from others. The library would take some others, too.
func fromNodes(t raftpb.MessageType) bool {
	switch t {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp, raftpb.MsgSnap,
		raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgReadIndex, raftpb.MsgReadIndexResp, raftpb.MsgTimeoutNow:
		return true
	}
	return false
}

// step takes a message of another node.
func (c *core) step(now int64, m *raftpb.Message) {
	c.now = now
	if !fromNodes(m.GetType()) || m.GetTo() != c.id || m.GetFrom() == c.id || m.GetFrom() == raft.None || raft.IsLocalMsgTarget(m.GetFrom()) {
		return
	}
	if c.refusesOutdated(m) {
		return
	}
	c.heard[m.GetFrom()] = now
	c.time.hear(now, m)
	if c.state == raft.StateLeader && c.lead.term != c.term { // the server is about to lead, perhaps after an outage
		c.time.compareWalls(now, c.id, c.members.Voters)
	}
	switch m.GetType() {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		// A leader that gives the lead away has ended its lease before.
		if c.ticks < c.refuses && string(m.GetContext()) != "CampaignTransfer" {
			return
		}
	case raftpb.MsgHeartbeatResp:
		c.space.hear(m, c.inFlight())
		c.formats[m.GetFrom()] = formatReport{term: m.GetTerm(), format: m.GetRejectHint(), status: nodeStatus(m.GetIndex())}
	case raftpb.MsgTimeoutNow:
		if !c.hasKeyspace {
			return
		}
	case raftpb.MsgApp, raftpb.MsgHeartbeat, raftpb.MsgSnap:
		if m.GetTerm() >= c.term {
			c.refuses = c.ticks + c.timing.ticks()
			if m.GetType() == raftpb.MsgHeartbeat {
				c.stall.hear(now, m)
			}
		}
		if !c.takes(m) {
			c.refuseEntries(m)
			return // the leader sends them again, and goes on with the other nodes meanwhile
		}
		if m.GetType() == raftpb.MsgSnap {
			m = c.offerCopy(m)
		}
	}
	_ = c.raw.Step(m) // what it refuses is lost, like any message
	if m.GetType() == raftpb.MsgPreVote {
		c.stand(m)
	}
}

// stand lets this node stand for election if it has refused its vote to another one whose log is shorter: that one cannot win. Spare
// followers often lack the newest entries, and nobody should have to wait until this node's own time has come.
func (c *core) stand(m *raftpb.Message) {
	last, err := c.log.LastIndex()
	if err == nil && m.GetIndex() < last && c.hasKeyspace && c.state == raft.StateFollower {
		_ = c.raw.Campaign()
	}
}

// unreachable says that messages to a node were lost.
func (c *core) unreachable(id uint64) { c.raw.ReportUnreachable(id) }

// work is what the caller of a core has to do now.
type work struct {
	messages []*raftpb.Message
	appends  []*raftpb.Message
	applies  []*raftpb.Message
	calls    []func() // to be called when no lock is held
	lines    []string // for people
	copyFrom uint64   // copy the store of this node, 0: none
	members  []member // nil: they are as before
}

func (w *work) empty() bool {
	return len(w.messages)+len(w.appends)+len(w.applies)+len(w.calls)+len(w.lines)+len(w.members) == 0 && w.copyFrom == 0
}

// ready returns what is to be done. It is called again until that is nothing.
func (c *core) ready() (w work) {
	c.sealChange()
	c.propose()
	c.askForTurns()
	c.advanceTransfer()
	if c.raw.HasReady() {
		rd := c.raw.Ready()
		c.note(&rd)
		w.messages = rd.Messages[:0] // the library has given the slice away
		for _, m := range rd.Messages {
			c.route(&w, m)
		}
		c.raiseAnswers(w.messages)
		c.settle()
		for _, s := range rd.ReadStates {
			c.confirmed(s)
		}
	}
	c.endAsks(c.answered, true)
	c.settleProbes()
	w.messages = append(w.messages, c.out...)
	c.time.attach(c.now, w.messages)
	c.stall.attach(w.messages)
	w.calls, w.lines, w.copyFrom = c.calls, c.lines, c.copies
	if c.renewed {
		w.members = slices.Clone(c.members.Nodes)
	}
	c.out, c.calls, c.lines, c.copies, c.renewed = nil, nil, nil, 0, false
	return w
}

// note learns from rd what this node is now.
func (c *core) note(rd *raft.Ready) {
	deposed := false
	if hs := rd.HardState; !raft.IsEmptyHardState(hs) {
		if hs.GetTerm() != c.term {
			c.first, deposed = 0, true
		}
		c.term, c.commit = hs.GetTerm(), hs.GetCommit()
	}
	if s := rd.SoftState; s != nil {
		if s.RaftState == raft.StateLeader && c.state != raft.StateLeader {
			c.reads.after = c.now // rounds of this node as a follower say nothing about its own lead
		}
		if c.state == raft.StateLeader && s.RaftState != raft.StateLeader {
			c.noteLoss(deposed)
		}
		c.state = s.RaftState
		if c.state != raft.StateLeader {
			if c.lead.term != 0 && c.large.left() { // the rest of that batch will never be proposed
				c.lead.lost, c.lead.tail = true, c.large.Batch()[c.large.at:]
			}
			c.first, c.reads.lease, c.large = 0, 0, large{}
			c.change.end(c, errLost)
		}
		if s.Lead != c.leader {
			c.leader, c.stall.report = s.Lead, stallReport{}
			c.noteLeader()
			if c.leader != 0 {
				c.askAgain()
			}
		}
	}
}

// route puts a message of the library where it belongs.
func (c *core) route(w *work, m *raftpb.Message) {
	switch m.GetTo() {
	case raft.LocalAppendThread:
		c.appending(m)
		w.appends = append(w.appends, m)
	case raft.LocalApplyThread:
		c.readable = m.GetEntries()[len(m.GetEntries())-1].GetIndex()
		w.applies = append(w.applies, m)
	default:
		if m.GetType() == raftpb.MsgPreVote && !c.hasKeyspace {
			return // without a keyspace it would lead, and serve nobody
		}
		if m.GetType() == raftpb.MsgHeartbeatResp {
			m.RejectHint, m.Index = new(newestFormat), new(uint64(c.status(c.id)))
			c.space.report(m)
		}
		c.shrinkProbe(m)
		w.messages = append(w.messages, m)
	}
}

// appending looks at entries on their way to the log.
func (c *core) appending(m *raftpb.Message) {
	c.disk.begin(c.now, m)
	entries := m.GetEntries()
	if len(entries) == 0 {
		return
	}
	c.lead.overwritten(entries[0].GetIndex())
	c.space.appending(m)
	c.raised = c.raised || slices.ContainsFunc(entries, raisesToMinimum)
	if c.state != raft.StateLeader {
		return
	}
	for _, e := range entries {
		if e.GetTerm() != c.term {
			continue
		}
		if c.first == 0 {
			c.first = e.GetIndex()
			if !c.mayRaise() {
				c.ask() // for the reports, without waiting for the next heartbeat
			}
		}
		if turn, own := ownTurn(e, c.id); own && c.leads() {
			c.lead.flights = append(c.lead.flights, flight{index: e.GetIndex(), turn: turn, bytes: len(e.GetData()), began: c.now})
			c.lead.proposed = append(c.lead.proposed, e)
		}
	}
}

// finished says that an append is on disk, or that the tables have the entries of an apply.
func (c *core) finished(now int64, m *raftpb.Message) {
	c.now = now
	if m.GetType() == raftpb.MsgStorageAppend {
		c.disk.end(now)
	} else if n := len(m.GetEntries()); n > 0 {
		c.applied = m.GetEntries()[n-1].GetIndex()
		c.space.applied(c.applied)
	}
	for _, r := range m.GetResponses() {
		if r.GetTo() == c.id {
			_ = c.raw.Step(r)
		} else {
			c.out = append(c.out, r)
		}
	}
}

// elected reports whether this node leads, and its log holds everything committed by leaders before.
func (c *core) elected() bool {
	return c.state == raft.StateLeader && c.first != 0 && c.readable >= c.first && (c.lead.term == c.term || c.mayRaise())
}

// offersLead reports whether the server may lead, or leads. If this node has lost the lead and won it again, the server must
// first learn of the loss.
func (c *core) offersLead() bool { return c.elected() && (c.lead.term == 0 || c.lead.term == c.term) }

// needed returns the newest entry that neither another node nor the server will ask for.
func (c *core) needed() uint64 {
	least := c.lead.lastApplied
	if c.state != raft.StateLeader {
		return min(least, c.marks[len(c.marks)-1]) // should this node lead next, others that were away for a moment need no copy
	}
	for _, p := range c.progress() {
		least = min(least, p.match)
	}
	return least
}

// A follower whose log has fallen too far behind copies the store of the leader.

// offerCopy looks at the leader's offer of a copy. In its place the library gets one that it answers with how far this log
// is. If the leader's log still has what follows, no copy is needed: so it is after a copy was made.
func (c *core) offerCopy(m *raftpb.Message) *raftpb.Message {
	first := uint64(math.MaxUint64)
	if data := m.GetSnapshot().GetData(); len(data) == 8 {
		first = binary.LittleEndian.Uint64(data)
	}
	if c.commit+1 < first && m.GetTerm() >= c.term {
		c.copies = m.GetFrom()
	}
	empty := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{}}
	return &raftpb.Message{Type: m.Type, To: m.To, From: m.From, Term: m.Term, Snapshot: empty}
}

// offer is what the log's Storage.Snapshot must return: the offer of a copy. It says where this log begins.
func (c *core) offer() (*raftpb.Snapshot, error) {
	first, err := c.log.FirstIndex()
	if err != nil {
		return nil, err
	}
	index := c.applied
	term, err := c.log.Term(index)
	if err != nil {
		return nil, fmt.Errorf("the log lacks entry %d, which the tables have: %w", index, err)
	}
	return &raftpb.Snapshot{
		Data:     binary.LittleEndian.AppendUint64(nil, first),
		Metadata: &raftpb.SnapshotMetadata{Index: &index, Term: &term, ConfState: c.members.conf()},
	}, nil
}

// retryCopies offers copies again now and then. The offer may have been lost, or the node has its copy now, and answers with how
// far that goes.
func (c *core) retryCopies() {
	if c.ticks%4 != 0 {
		return
	}
	for _, p := range c.progress() {
		if p.copies {
			c.raw.ReportSnapshot(p.id, raft.SnapshotFailure)
		}
	}
}

// quiet is a logger for the library, whose lines speak of its insides. news.go says in plain words what matters.
type quiet struct{}

func (quiet) Debug(...any)              {}
func (quiet) Debugf(string, ...any)     {}
func (quiet) Error(...any)              {}
func (quiet) Errorf(string, ...any)     {}
func (quiet) Info(...any)               {}
func (quiet) Infof(string, ...any)      {}
func (quiet) Warning(...any)            {}
func (quiet) Warningf(string, ...any)   {}
func (quiet) Fatal(v ...any)            { panic(fmt.Sprint(v...)) }
func (quiet) Fatalf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
func (quiet) Panic(v ...any)            { panic(fmt.Sprint(v...)) }
func (quiet) Panicf(f string, v ...any) { panic(fmt.Sprintf(f, v...)) }
