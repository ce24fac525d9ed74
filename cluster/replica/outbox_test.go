package replica

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// outboxTest is a leader's outbox. Of the followers 2 and 3, the latter is spare.
type outboxTest struct {
	outbox
	core core
	now  time.Duration
}

// send gives the outbox entries for a follower, from one index up to another one, each with so many rows. It returns what leaves.
func (o *outboxTest) send(to, from, last uint64, rows int) string {
	m := &raftpb.Message{Type: raftpb.MsgApp.Enum(), To: &to, Term: new(uint64(5)), Index: new(from - 1), LogTerm: new(uint64(5)), Commit: new(o.core.commit)}
	for index := from; index <= last; index++ {
		b := batch{}
		b.reset()
		for range rows {
			b.Set([]byte("key"), []byte("value"))
		}
		data, _ := b.entry(1, 0)
		m.Entries = append(m.Entries, &raftpb.Entry{Index: new(index), Term: new(uint64(5)), Data: data})
	}
	return brief(o.sift(int64(o.now), []*raftpb.Message{m}, &o.core))
}

// wait returns what leaves when d has passed.
func (o *outboxTest) wait(d time.Duration) string {
	o.now += d
	return brief(o.due(int64(o.now), &o.core))
}

// brief names the follower, the entries and the commit index of each message.
func brief(messages []*raftpb.Message) string {
	var b strings.Builder
	for _, m := range messages {
		fmt.Fprintf(&b, "%d:", m.GetTo())
		for i, e := range m.GetEntries() {
			if e.GetIndex() != m.GetIndex()+uint64(i)+1 {
				b.WriteString("gap!")
			}
			fmt.Fprintf(&b, "%d,", e.GetIndex())
		}
		fmt.Fprintf(&b, "c%d ", m.GetCommit())
	}
	return strings.TrimSpace(b.String())
}

func newOutboxTest() *outboxTest {
	return &outboxTest{core: core{ticks: 1, commit: 9, spares: []uint64{3}}}
}

func TestOutbox(t *testing.T) {
	const few, many = 1, loadRows
	for name, steps := range map[string]func(o *outboxTest, expect func(got, want string)){
		"how far the log is committed goes with the next entries": func(o *outboxTest, expect func(got, want string)) {
			expect(o.send(2, 10, 9, 0), "")
			expect(o.send(2, 10, 10, few), "2:10,c9")
			expect(o.wait(time.Second), "")
		},
		"or alone, if none come": func(o *outboxTest, expect func(got, want string)) {
			expect(o.send(2, 10, 9, 0), "")
			expect(o.wait(lateTime-1), "")
			expect(o.wait(1), "2:c9")
		},
		"without load, all followers get entries at once": func(o *outboxTest, expect func(got, want string)) {
			expect(o.send(3, 10, 10, few), "3:10,c9")
		},
		"under load, a spare one gets them together": func(o *outboxTest, expect func(got, want string)) {
			expect(o.send(2, 10, 10, many), "2:10,c9")
			expect(o.send(3, 10, 10, many), "")
			o.core.commit = 10
			expect(o.wait(lateTime), "")
			expect(o.send(3, 11, 12, few), "")
			o.core.commit = 11
			expect(o.send(3, 13, 12, 0), "")
			expect(o.wait(spareTime-lateTime), "3:10,11,12,c11")
		},
		"and earlier, if the others are late": func(o *outboxTest, expect func(got, want string)) {
			expect(o.send(3, 10, 10, many), "")
			expect(o.wait(lateTime-1), "")
			expect(o.wait(1), "3:10,c9")
		},
		"what is sent again does not follow": func(o *outboxTest, expect func(got, want string)) {
			expect(o.send(3, 10, 11, many), "")
			expect(o.send(3, 11, 11, few), "3:10,11,c9 3:11,c9")
		},
		"nobody is spare while the lead is given away": func(o *outboxTest, expect func(got, want string)) {
			o.core.transferring.to = 2
			expect(o.send(3, 10, 10, many), "3:10,c9")
		},
	} {
		t.Run(name, func(t *testing.T) {
			steps(newOutboxTest(), func(got, want string) {
				t.Helper()
				if got != want {
					t.Errorf("%q leaves, want %q", got, want)
				}
			})
		})
	}
}
