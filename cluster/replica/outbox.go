package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// outbox holds back what a follower can wait for, so that one message carries it together with what comes next:
//
//   - How far the log is committed. The next entries tell it, too.
//   - Under load, the entries for a spare follower: the others are a majority without it (spare.go). It writes and syncs once for all
//     that comes at once. If the others are late, it gets the entries earlier, and commits them in their place.
type outbox struct {
	late []lateMessage // one for each follower at most
	send []*raftpb.Message
	load int // rows in an entry that make it one of many writers. 0: loadRows
}

type lateMessage struct {
	*raftpb.Message
	since int64
}

const (
	lateTime  = 2 * time.Millisecond // messages wait so long,
	spareTime = 4 * time.Millisecond // and entries so long that are committed meanwhile
	loadRows  = 12
	lateBytes = 64 << 10 // an entry of this size does not wait
)

// sift returns the messages that are to be sent now. They are valid until the next call of a method.
func (o *outbox) sift(now int64, messages []*raftpb.Message, c *core) []*raftpb.Message {
	o.begin()
	for _, m := range messages {
		if m.GetType() != raftpb.MsgApp {
			o.send = append(o.send, m)
			continue
		}
		next := lateMessage{m, now}
		if i := slices.IndexFunc(o.late, func(l lateMessage) bool { return l.GetTo() == m.GetTo() }); i >= 0 {
			old := o.late[i]
			o.late = slices.Delete(o.late, i, i+1)
			if joined := join(old.Message, m); joined != nil {
				next = lateMessage{joined, old.since}
			} else if len(old.GetEntries()) > 0 {
				o.send = append(o.send, old.Message)
			}
		}
		if o.mayWait(next.Message, c) && !next.due(now, c) {
			o.late = append(o.late, next)
		} else {
			o.send = append(o.send, next.Message)
		}
	}
	return o.send
}

// due returns the messages that have waited long enough. They are valid until the next call of a method.
func (o *outbox) due(now int64, c *core) []*raftpb.Message {
	o.begin()
	o.late = slices.DeleteFunc(o.late, func(l lateMessage) bool {
		due := l.due(now, c)
		if due {
			o.send = append(o.send, l.Message)
		}
		return due
	})
	return o.send
}

func (o *outbox) begin() {
	clear(o.send)
	o.send = o.send[:0]
}

// mayWait reports whether a follower can wait for m. The first entry tells whether there are many writers: one that is alone wants
// the quickest answer of all followers.
func (o *outbox) mayWait(m *raftpb.Message, c *core) bool {
	e := m.GetEntries()
	return len(e) == 0 || c.isSpare(m.GetTo()) && rowCount(e[0]) >= o.leastRows() && len(e[len(e)-1].GetData()) <= lateBytes
}

func (o *outbox) leastRows() int {
	if o.load != 0 {
		return o.load
	}
	return loadRows
}

// due reports whether the message has waited long enough.
func (l lateMessage) due(now int64, c *core) bool {
	wait := int64(lateTime)
	if e := l.GetEntries(); len(e) > 0 {
		wait = int64(spareTime)
		if e[0].GetIndex() > c.commit {
			wait = min(wait, max(int64(lateTime), 2*c.figures.last))
		}
	}
	return now-l.since >= wait
}

// join returns a message that says what a and then b say, nil if there is none: b must go on with the entry behind a's last.
func join(a, b *raftpb.Message) *raftpb.Message {
	entries := a.GetEntries()
	if len(entries) == 0 || a.GetTerm() != b.GetTerm() {
		return nil
	}
	last := entries[len(entries)-1]
	if last.GetIndex() != b.GetIndex() || last.GetTerm() != b.GetLogTerm() {
		return nil
	}
	joined := &raftpb.Message{Type: a.Type, To: a.To, From: a.From, Term: a.Term, Index: a.Index, LogTerm: a.LogTerm,
		Entries: slices.Concat(entries, b.GetEntries()), Commit: b.Commit}
	joined.ProtoReflect().SetUnknown(b.ProtoReflect().GetUnknown()) // the time sample
	return joined
}
