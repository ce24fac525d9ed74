package engine

// Every commit stores the server time of its turn. After a restart or a failover, time continues from at least that timestamp.
// This file keeps the times that clients have seen close behind a durable timestamp, so that time never runs backwards for them.

// TimeWindow is how many us a time from ShowTime can be after the newest durable timestamp.
const TimeWindow = 100_000

// timestamp is the time that a turn has stored, in unix us.
type timestamp struct {
	micros int64
	turn   uint64 // 0: it was loaded or replicated, so it is durable
}

type timestamps struct {
	newest int64
	// Two timestamps at least half a window apart, the older first. Under a write load the older one is durable and still within
	// the window, so that ShowTime waits for nothing.
	anchors [2]timestamp
}

func (t *timestamps) add(micros int64, turn uint64) {
	t.newest = micros
	if micros-t.anchors[1].micros >= TimeWindow/2 {
		t.anchors = [2]timestamp{t.anchors[1], {micros, turn}}
	}
}

// Timestamp returns the time of the newest turn that was encoded, loaded or applied, in unix us. It is 0 in a new store.
func (ks *Keyspace) Timestamp() int64 { return ks.stamps.newest }

// ShowTime returns NowMicros for a client. With StoresTime, the unit's reply then waits for a commit whose timestamp is within
// TimeWindow. If there is none, the current turn becomes one, even if it changes nothing.
func (ks *Keyspace) ShowTime() int64 {
	ks.readClock()
	if !ks.StoresTime {
		return ks.nowUs
	}
	for _, a := range ks.stamps.anchors {
		if ks.nowUs-a.micros <= TimeWindow {
			ks.unit.saw = max(ks.unit.saw, a.turn)
			return ks.nowUs
		}
	}
	ks.turn.timed, ks.unit.saw = true, ks.turn.seq
	return ks.nowUs
}
