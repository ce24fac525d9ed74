package clock

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// newRunningMachine returns a machine on which a reading of the clocks takes 30 ns.
func newRunningMachine() *machine {
	m := &machine{wallClock: epoch}
	m.Clock = Simulated(func() (int64, int64) {
		m.wallClock, m.steadyClock = m.wallClock+30, m.steadyClock+30
		return m.wallClock, m.steadyClock
	})
	return m
}

// advance calls Advance n times, each of which must move the keyspace's time and leave uptime alone.
func (m *machine) advance(t *testing.T, n int) {
	t.Helper()
	for range n {
		before, uptime := m.now, m.UptimeNanos
		m.Advance(&m.keyspace)
		if m.now <= before || m.UptimeNanos != uptime {
			t.Fatalf("Advance moved time by %d us and uptime by %d ns", m.now-before, m.UptimeNanos-uptime)
		}
	}
}

// After each tick, the time is that of a machine that never calls Advance. So no load of TIME shortens a TTL.
func TestAdvanceBorrowsFromTheNextTick(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, step := range []time.Duration{0, time.Hour, -time.Hour} {
		m, idle := newRunningMachine(), newMachine()
		idle.pass(time.Duration(m.steadyClock))
		m.wallClock, idle.wallClock = m.wallClock+int64(step), idle.wallClock+int64(step)
		for range 200 {
			m.pass(0)
			idle.pass(time.Duration(m.steadyClock - idle.steadyClock))
			if m.now != idle.now {
				t.Fatalf("step %v: time = %d, want %d", step, m.now, idle.now)
			}
			m.advance(t, rng.IntN(1<<rng.IntN(12)))
		}
	}
}

func TestAdvanceOnAFollowerThatIsAhead(t *testing.T) {
	m := newRunningMachine()
	g := &group{m: m, known: true}
	m.Join(g)
	m.pass(time.Second)
	g.ahead = -time.Millisecond
	for end := m.steadyClock + int64(2*time.Millisecond); m.steadyClock < end; {
		m.advance(t, 10)
		shown := m.now
		m.pass(0)
		if m.now < shown {
			t.Fatalf("time ran back by %d us", shown-m.now)
		}
	}
	if !m.MayLead(&m.keyspace, 0) {
		t.Errorf("the follower is still %d ns ahead after twice its lead", m.waits)
	}
}

func TestAdvanceLeavesVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, ks := New(nil), new(keyspace)
		c.Tick(ks)
		c.Advance(ks)
		if want := time.Now().UnixMicro(); ks.now != want {
			t.Errorf("time = %d, want %d", ks.now, want)
		}
	})
}
