package replica

// This file carries server time from one leader to the next.
//
// Every Raft message has the newest sample of a leader's time that its sender knows. A new leader has exchanged messages with a
// majority, and one of them received the last commit of the previous leader. So the newest sample was read after every TTL
// began. Its age counts only time that has certainly passed, so continuing from it ends no TTL early. The timestamp of a log entry
// cannot serve instead: nothing tells how long ago it was written.
//
// Samples live in memory. If no voter has one, the majority was down, and time resumes from the wall clocks.

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/evald/evald/engine"
)

// A sample is a reading of a leader's server time.
type sample struct {
	term uint64 // of that leader; 0: no sample
	time int64  // unix ns
	read int64  // on this node's clock, at or after the true instant
}

// merge keeps the newer of two samples. A later term wins even with an earlier time, because its TTLs count from that time.
func (s *sample) merge(o sample) {
	if o.term > s.term || o.term == s.term && o.time > s.time {
		*s, o = o, *s
	}
	// The newer sample may have waited for a paused process. Server time runs at no less than 0.8 of this node's clock, so the
	// older sample bounds when the newer one was read. A short gap is no proof: the leader's virtual machine may have been frozen
	// together with its clock. After a longer freeze, another node leads.
	if bound := o.read + (s.time-o.time)*5/4; o.term == s.term && (o.time == s.time || s.read-bound > int64(time.Second)) {
		s.read = min(s.read, bound)
	}
}

// wallReport is another node's wall clock.
type wallReport struct {
	offset int64 // from this node's clock
	heard  int64
}

// timekeeper is what a node knows about server time. It has a lock of its own, because the server's loop uses it in every
// iteration and must not wait for the core.
type timekeeper struct {
	mu     sync.Mutex
	sample sample

	appended int64 // the rows in the log were all written before this

	wall    int64 // this machine's wall clock, as an offset from the node's clock
	reports map[uint64]wallReport
	// Offsets from the node's clock: a majority of the wall clocks has reached earliest, and a majority has not passed latest.
	// Without disagreement, this machine's wall clock stands for both.
	earliest, latest int64
	disagree         bool
}

const (
	wallNoise    = int64(500 * time.Millisecond) // wall clocks that differ by less agree: a report may have been delayed
	wallLifetime = int64(3 * time.Second)        // of a report
	// A sample that is this much older than a commit comes from a node that was cut off. Those that knew better have restarted.
	sampleLifetime = int64(5 * time.Second)
)

// The sample travels in a field that raftpb.Message does not declare. It holds four little-endian 64-bit numbers: the
// sample's term, time and age, and the sender's wall clock.
const (
	timeField = protowire.Number(1000)
	timeBytes = 32
)

// attach adds the sample to messages.
func (t *timekeeper) attach(now int64, messages []*raftpb.Message) {
	if len(messages) == 0 {
		return
	}
	field := protowire.AppendTag(make([]byte, 0, 3+timeBytes), timeField, protowire.BytesType)
	field = protowire.AppendVarint(field, timeBytes)
	t.mu.Lock()
	for _, v := range [...]int64{int64(t.sample.term), t.sample.time, max(0, now-t.sample.read), now + t.wall} {
		field = binary.LittleEndian.AppendUint64(field, uint64(v))
	}
	t.mu.Unlock()
	for _, m := range messages {
		m.ProtoReflect().SetUnknown(field)
	}
}

// timeOf returns the content of a message's timeField, or nil.
func timeOf(m *raftpb.Message) []byte {
	unknown := m.ProtoReflect().GetUnknown()
	number, _, n := protowire.ConsumeTag(unknown)
	if number != timeField {
		return nil
	}
	if field, _ := protowire.ConsumeBytes(unknown[n:]); len(field) >= timeBytes {
		return field
	}
	return nil
}

// hear takes a message from another node.
func (t *timekeeper) hear(now int64, m *raftpb.Message) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range m.GetEntries() {
		if carriesRows(e) && m.GetType() == raftpb.MsgApp {
			t.appended = now
		}
	}
	field := timeOf(m)
	if field == nil {
		return
	}
	number := func(i int) int64 { return int64(binary.LittleEndian.Uint64(field[8*i:])) }
	t.sample.merge(sample{uint64(number(0)), number(1), now - number(2)})
	if m.GetType() != raftpb.MsgApp { // which may have waited behind other entries for seconds
		t.reports[m.GetFrom()] = wallReport{number(3) - now, now}
	}
}

// compareWalls finds what a majority of the voters' wall clocks says, so that one wrong clock does not mislead the group.
func (t *timekeeper) compareWalls(now int64, self uint64, voters []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	offsets := make([]int64, 0, 8)
	for _, id := range voters {
		switch r, ok := t.reports[id]; {
		case id == self:
			offsets = append(offsets, t.wall)
		case !ok || now-r.heard > wallLifetime:
		case max(r.offset-t.wall, t.wall-r.offset) < wallNoise:
			offsets = append(offsets, t.wall)
		default:
			offsets = append(offsets, r.offset)
		}
	}
	t.disagree = false
	if majority := len(voters)/2 + 1; len(offsets) >= majority {
		slices.Sort(offsets)
		t.earliest, t.latest = offsets[len(offsets)-majority], offsets[majority-1]
		t.disagree = t.earliest != t.wall || t.latest != t.wall
	}
}

func (t *timekeeper) walls(now int64) (earliest, latest int64) {
	if !t.disagree {
		return now + t.wall, now + t.wall
	}
	return now + t.earliest, now + t.latest
}

// publish implements clock.Group's PublishTime for a server that leads in term, or follows if serverTime is 0.
func (t *timekeeper) publish(now int64, term uint64, serverTime, wall int64) (earliest, latest int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.wall = wall - now
	if serverTime != 0 {
		t.appended = now
		if term >= t.sample.term {
			t.sample = sample{term, serverTime, now}
		}
	}
	return t.walls(now)
}

// estimate implements clock.Group's Time.
func (t *timekeeper) estimate(now, stored int64) (serverTime int64, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, since := t.sample, max(0, now-t.appended)
	wall, _ := t.walls(now)
	switch {
	case s.term == 0 || s.time < stored-sampleLifetime:
		return max(stored+since, wall), false
	case s.time >= stored:
		// Counting from the commit would undo a leader's slow correction. It only has to cover what clients have seen since.
		since = min(since, engine.TimeWindow*1000)
	}
	return max(s.time+max(0, now-s.read), stored+since), true
}
