package engine

// Every commit stores the server time of its turn. After a restart or a failover, time continues from at least that timestamp.
// This file keeps the times that clients have seen close behind a durable timestamp, so that time never runs backwards for them.
// It also keeps two units from showing the same microsecond.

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
// TimeWindow. If there is none, the current turn becomes one, even if it changes nothing. With NextInstant, no other unit gets
// the same result.
func (ks *Keyspace) ShowTime() int64 {
	ks.takeInstant()
	ks.awaitTimestamp()
	return ks.nowUs
}

// ShowMillis is ShowTime in unix ms. Other units may get the same result.
func (ks *Keyspace) ShowMillis() int64 {
	ks.awaitTimestamp()
	return ks.nowUs / 1000
}

func (ks *Keyspace) awaitTimestamp() {
	ks.readClock()
	if !ks.StoresTime {
		return
	}
	for _, a := range ks.stamps.anchors {
		if ks.nowUs-a.micros <= TimeWindow {
			ks.unit.saw = max(ks.unit.saw, a.turn)
			return
		}
	}
	ks.turn.timed, ks.unit.saw = true, ks.turn.seq
}

// takeInstant reserves the running unit's microsecond, even if the unit is rolled back. Only the newest reservation matters to
// the next unit, and a resumed unit has an older instant than those that ran during its suspension.
func (ks *Keyspace) takeInstant() { ks.takenUs = max(ks.takenUs, ks.nowUs) }

// leaveTakenInstant moves the time before a unit begins, so that its TIME, TTLs and stream IDs all come from one instant.
func (ks *Keyspace) leaveTakenInstant() {
	if ks.takenUs == ks.nowUs && ks.NextInstant != nil {
		ks.NextInstant()
	}
	ks.takenUs = 0
}
