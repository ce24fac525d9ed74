package replica

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

const (
	second    = int64(time.Second)
	timeEpoch = 1_700_000_000 * second
)

// newKeeper returns the timekeeper of a node that started at 0, with a wall clock that is wrong by so much.
func newKeeper(wrong time.Duration) *timekeeper {
	return &timekeeper{wall: timeEpoch + int64(wrong), reports: map[uint64]wallReport{}}
}

// heartbeat returns a message of node id as it arrives over the network.
func heartbeat(t *testing.T, from *timekeeper, id uint64, now int64) *raftpb.Message {
	sent, got := &raftpb.Message{Type: raftpb.MsgHeartbeat.Enum(), From: &id, Term: new(uint64(2))}, &raftpb.Message{}
	from.attach(now, []*raftpb.Message{sent})
	data, err := proto.Marshal(sent)
	if err == nil {
		err = proto.Unmarshal(data, got)
	}
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func expectTime(t *testing.T, k *timekeeper, now, stored int64, off time.Duration, known bool) {
	t.Helper()
	got, gotKnown := k.estimate(now, stored)
	if gotOff := time.Duration(got - timeEpoch - now); (gotOff-off).Abs() > 50*time.Millisecond || gotKnown != known {
		t.Errorf("the estimate is off by %v, known %v; want %v, %v", gotOff, gotKnown, off, known)
	}
}

// A follower reads the dead leader's last heartbeat only after a pause of 10 s. The pause must not be lost.
func TestSampleThatWaitedForAPausedProcess(t *testing.T) {
	leader, follower := newKeeper(0), newKeeper(time.Hour)
	for _, at := range [][2]int64{{0, 0}, {second / 10, 10 * second}} {
		leader.publish(at[0], 2, timeEpoch+at[0], timeEpoch+at[0])
		follower.hear(at[1], heartbeat(t, leader, 1, at[0]))
	}
	expectTime(t, follower, 11*second, timeEpoch, 0, true)
}

func TestOutageEndsByTheMajorityOfWallClocks(t *testing.T) {
	k := newKeeper(time.Hour)
	k.hear(0, heartbeat(t, newKeeper(0), 2, 0))
	k.compareWalls(0, 1, []uint64{1, 2, 3})
	expectTime(t, k, second, timeEpoch-3600*second, 0, false)
	k.hear(0, heartbeat(t, newKeeper(-time.Hour), 3, 0))
	k.compareWalls(0, 1, []uint64{1, 2, 3})
	expectTime(t, k, second, timeEpoch-3600*second, 0, false)
}
