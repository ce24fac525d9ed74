package server

import (
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/delay"
)

// onlyPlanted keeps real delays out of LATENCY.
const onlyPlanted = "CONFIG SET latency-monitor-threshold 600000"

func (w *wire) doctorSays(want, not string) {
	w.t.Helper()
	if got := w.do("LATENCY DOCTOR"); !strings.Contains(got, want) || strings.Contains(got, not) {
		w.t.Errorf("LATENCY DOCTOR = %s, want %q without %q", got, want, not)
	}
}

// throttledStore lets a test report backpressure.
type throttledStore struct {
	*memoryStore
	held, blocked func(time.Duration)
}

func (m *throttledStore) NotifyWaits(held, blocked func(time.Duration)) {
	m.held, m.blocked = held, blocked
}

func TestLatencyNamesBackpressure(t *testing.T) {
	m := &throttledStore{memoryStore: newMemoryStore()}
	m.auto = true
	v := newVictim(t, startServer(t, func(o *Options) { o.OpenStore = func(string, string) (Store, error) { return m, nil } }), "GET")
	v.s.Do(func() { v.s.config.LatencyThreshold = 600_000 })
	v.s.Do(func() {
		v.sendToBusyLoop()
		v.skip()
		m.blocked(plantedDelay)
	})
	v.blames(delay.Store, plantedDelay/2)
	v.doctorSays("store-queue-full: The store", "store-backpressure")
	m.held(plantedDelay)
	v.s.Do(v.s.delays.recordCommits)
	v.doctorSays("store-backpressure: The store", "SLOWLOG")
}

func TestLatencyNamesRaft(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w, s := c.dial(0), c.nodes[0].server
	w.until("OK", onlyPlanted)
	var slow Store = &memoryStore{slowest: plantedDelay}
	s.Do(func() {
		s.delays.store = &slow
		s.delays.recordCommits()
	})
	w.doctorSays("raft-commit: A majority", "WAL")
	w.doctorSays("raft-commit", "is a follower")
	c.agree()
	c.dial(1).doctorSays("is a follower", "raft-commit")
}

func TestLatencyNamesCollector(t *testing.T) {
	for _, marking := range []bool{false, true} {
		v := newVictim(t, startServer(t, nil), "GET")
		v.s.Do(func() {
			v.s.delays.watchCollector(func(bool) delay.Sample {
				return delay.Sample{Marking: marking, Thread: 1, ProcessCPU: v.skipped.Load()}
			})
		})
		v.expect(onlyPlanted, "OK")
		v.s.Do(func() { // the next command sleeps
			v.s.env.AfterCall = func(x *command.Ctx, _ int64) {
				v.s.env.AfterCall = v.s.afterCall
				v.skip()
				v.s.afterCall(x, int64(plantedDelay))
			}
		})
		v.do("PING")
		if marking {
			v.doctorSays("collector ran during 1 of 1 spikes", "gc-mark")
		}
		v.s.Do(v.skip)
		v.s.Do(func() {}) // ends that iteration
		if marking {
			v.doctorSays("gc-mark: The event loop", "store")
		} else {
			v.doctorSays("SLOWLOG", "collector")
		}
	}
}
