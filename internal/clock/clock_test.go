package clock

import (
	"math/rand/v2"
	"testing"
	"time"
)

const epoch = int64(1e18)

// keyspace implements Keyspace.
type keyspace struct{ now, stamp int64 }

func (k *keyspace) NowMicros() int64   { return k.now }
func (k *keyspace) Timestamp() int64   { return k.stamp }
func (k *keyspace) BeginTurn(us int64) { k.now = max(k.now, us) }
func (k *keyspace) SetClock(us int64)  { k.now = us }

// machine has a Clock whose system clocks the test moves.
type machine struct {
	Clock
	keyspace
	wallClock, steadyClock int64
}

func newMachine() *machine {
	m := &machine{wallClock: epoch}
	m.Clock = Simulated(func() (int64, int64) { return m.wallClock, m.steadyClock })
	return m
}

// pass lets d pass, ticks, and returns how much server time has passed.
func (m *machine) pass(d time.Duration) time.Duration {
	m.wallClock, m.steadyClock = m.wallClock+int64(d), m.steadyClock+int64(d)
	before := m.Nanos
	m.Tick(&m.keyspace)
	return time.Duration(m.Nanos - before)
}

// However far the wall clock is set, server time runs within a tenth of real time, and meets it after ten times the step.
func TestWallClockSteps(t *testing.T) {
	for _, step := range []time.Duration{0, time.Second, -time.Second, time.Hour, -time.Hour} {
		m := newMachine()
		m.wallClock += int64(step)
		every := max(step.Abs()/100, time.Millisecond)
		for i := range 1100 {
			if gone := m.pass(every); gone < every*9/10 || gone > every*11/10 {
				t.Fatalf("step %v: server time advanced by %v in %v", step, gone, every)
			}
			if met := m.Offset() == 0; step != 0 && met != (i >= 999) {
				t.Fatalf("step %v: the offset is %v after %d hundredths of the step", step, m.Offset(), i+1)
			}
		}
		if got, want := time.Duration(m.UptimeNanos), time.Second+1100*every; got != want {
			t.Errorf("step %v: uptime is %v, want %v", step, got, want)
		}
	}
}

func TestSuspensionCounts(t *testing.T) {
	m, asleep := newMachine(), time.Duration(0)
	m.slept = func() int64 { return int64(asleep) }
	asleep, m.wallClock = time.Hour, m.wallClock+int64(time.Hour)
	if gone := m.pass(0); gone != time.Hour {
		t.Errorf("a suspension of an hour moved server time by %v", gone)
	}
	m.wallClock += int64(time.Hour)
	if gone := m.pass(0); gone != 0 {
		t.Errorf("a step of the wall clock after a suspension moved server time by %v", gone)
	}
}

func TestSuspendedReadsTheKernel(t *testing.T) {
	if a, b := suspended(), suspended(); a < -int64(time.Minute) || time.Duration(b-a).Abs() > time.Minute {
		t.Errorf("the machine has slept %v, and then %v", time.Duration(a), time.Duration(b))
	}
}

// group implements Group.
type group struct {
	m                *machine
	ahead            time.Duration // the leader's time, from the wall clock
	known            bool
	earliest, latest time.Duration
	published        int64
}

func (g *group) Time(int64) (int64, bool) { return g.m.wallClock + int64(g.ahead), g.known }

func (g *group) PublishTime(now, wall int64) (int64, int64) {
	g.published = now
	return wall + int64(g.earliest), wall + int64(g.latest)
}

func TestFollowerContinuesFromTheLeadersTime(t *testing.T) {
	m := newMachine()
	g := &group{m: m}
	m.Join(g)
	if m.pass(time.Second); m.Known() {
		t.Error("the time is known before any leader was heard")
	}
	g.ahead, g.known = -20*time.Second, true
	if m.pass(time.Second); m.Offset() != g.ahead || m.now != m.Micros || g.published != 0 {
		t.Fatalf("the follower has offset %v and published %d", m.Offset(), g.published)
	}
	g.ahead -= 30 * time.Millisecond
	if gone := m.pass(10 * time.Millisecond); gone != 0 || m.MayLead(&m.keyspace, 0) {
		t.Errorf("a follower that is slightly ahead must stall, and not lead: it advanced by %v", gone)
	}
	if m.pass(20 * time.Millisecond); !m.MayLead(&m.keyspace, 0) {
		t.Fatal("the follower may not lead after the estimate has caught up")
	}
	m.SetLeads(true)
	if gone := m.pass(time.Second); gone != 1100*time.Millisecond || g.published != m.Nanos {
		t.Errorf("a leader that is behind advanced by %v in a second", gone)
	}
	g.earliest = -time.Hour // a second voter's wall clock is far behind, and the third is down
	m.pass(0)
	if gone := m.pass(time.Second); gone != time.Second {
		t.Errorf("without a majority for either direction, the leader advanced by %v in a second", gone)
	}
}

func TestLeaderWaitsForShownTimesAfterAnOutage(t *testing.T) {
	for _, known := range []bool{false, true} { // a restarted sole voter can hear an old sample from a non-voting replica
		m := newMachine()
		m.Join(&group{m: m, known: known})
		m.stamp = epoch / 1000
		if m.pass(99 * time.Millisecond); m.MayLead(&m.keyspace, 100_000) {
			t.Errorf("known %v: it leads with a time that clients may have seen", known)
		}
		if m.pass(time.Millisecond); !m.MayLead(&m.keyspace, 100_000) {
			t.Errorf("known %v: it does not lead after the window", known)
		}
	}
}

func TestLeadershipTransferDoesNotWait(t *testing.T) {
	m := newMachine()
	m.Join(&group{m: m, known: true})
	m.pass(time.Second)
	if m.stamp = m.Micros; !m.MayLead(&m.keyspace, 100_000) {
		t.Error("a follower that knows the leader's time waits for the window")
	}
}

// While shard 0 corrects a minute, a shard that samples it every 2 s closes its own gap and then stays with it.
func TestShardsAgreeDuringACorrection(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, step := range []time.Duration{time.Minute, -time.Minute} {
		first, other := newMachine(), newMachine()
		first.Sharded, other.Sharded = true, true
		first.wallClock += int64(step)
		other.Nanos -= int64(step / 60)
		for second := 0; second < 1300; second += 2 {
			other.SetGuide(new(first.Guide()))
			for range 20 {
				d := time.Duration(1+rng.IntN(199)) * time.Millisecond
				first.pass(d)
				if gone := other.pass(d); gone > d*11/10 {
					t.Fatalf("the shard advanced by %v in %v", gone, d)
				}
				if gap := time.Duration(first.Nanos - other.Nanos).Abs(); second > 30 && gap > time.Millisecond {
					t.Fatalf("step %v: the shards differ by %v after %d s", step, gap, second)
				}
			}
		}
		if first.Offset() != 0 {
			t.Errorf("step %v: shard 0 still has offset %v", step, first.Offset())
		}
	}
}

func TestShardWithoutSlotsJumpsOnlyForward(t *testing.T) {
	for ahead, want := range map[time.Duration]time.Duration{time.Hour: time.Hour + time.Second, -time.Hour: 900 * time.Millisecond} {
		m := newMachine()
		m.Unobserved = true
		m.SetGuide(&Guide{Time: epoch + int64(ahead)})
		if gone := m.pass(time.Second); gone != want {
			t.Errorf("with a guide %v ahead it advanced by %v, want %v", ahead, gone, want)
		}
	}
}

func TestNewShardStartsAtTheTimeOfShardZero(t *testing.T) {
	for _, replicated := range []bool{false, true} {
		m := newMachine()
		m.pass(0)
		if replicated {
			m.Join(&group{m: m})
		}
		m.StartFrom(Guide{Time: epoch - int64(time.Hour)}, &m.keyspace)
		if !m.MayLead(&m.keyspace, 100_000) || m.Offset() != -time.Hour || m.now != m.Micros {
			t.Errorf("replicated %v: the shard starts with offset %v", replicated, m.Offset())
		}
	}
}
