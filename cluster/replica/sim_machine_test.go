package replica

import (
	"time"

	"github.com/evald/evald/tests/testutil/enginetest"
)

// This file is a simulated machine: what outlives a process (disk, tables, clocks), and the events that stop or end one.

// machine is a computer with a disk. It runs one process at a time.
type machine struct {
	w         *world
	number    int
	id        uint64 // of the replica on the disk
	disk      *simDisk
	used      bool // there is a log on the disk
	tables    *tables
	clock     machineClock
	stopped   int64 // true time until which the process does not run: SIGSTOP, or the whole machine is suspended
	stalled   int64 // true time until which the disk ends no sync
	low, full int64 // true times until which the disk is low on space, and full
	process   *process
	joining   bool // the cluster has not given its replica a vote yet
	leaving   bool // the cluster was asked to remove it
}

// empty gives the machine a new disk, and a new replica that has to join the cluster.
func (m *machine) empty() {
	m.id, m.disk, m.used, m.tables, m.joining = m.w.unique(), newSimDisk(), false, &tables{}, true
}

// restart starts a process if there is none.
func (m *machine) restart() {
	if m.process == nil && m.w.byID(m.id) == m {
		m.start()
	}
}

// tables are the rows of committed entries, as Pebble holds them: a crash takes back what was not written to tables yet.
type tables struct {
	rows, persisted position
}

// position is a state of the tables.
type position struct {
	enginetest.Rows
	index, term uint64
	members     []byte
}

func (p *position) clone() position {
	c := *p
	c.Rows = p.Rows.Clone()
	return c
}

func (t *tables) persist() { t.persisted = t.rows.clone() }
func (t *tables) crash()   { t.rows = t.persisted.clone() }

// machineClock is what the processes of a machine see of time. It drifts, and it stands while the machine is suspended. The wall
// clock jumps as well.
type machineClock struct {
	drift  float64 // seconds of this clock in a true second, while it runs
	rate   float64 // drift, or 0 while it stands
	anchor int64   // true time of the last change
	base   int64   // this clock's time then
	wall   int64   // what the wall clock is ahead of it
}

func (c *machineClock) at(now int64) int64 { return c.base + int64(float64(now-c.anchor)*c.rate) }

func (c *machineClock) setRate(now int64, rate float64) {
	c.base, c.anchor, c.rate = c.at(now), now, rate
}

// now is the machine's monotonic clock.
func (m *machine) now() int64 { return m.clock.at(m.w.now) }

// wallClock is in unix ns.
func (m *machine) wallClock() int64 {
	if m.w.trueWalls {
		return m.w.trueTime()
	}
	return m.now() + m.clock.wall
}

// stop keeps the process from running for d. If the whole machine is suspended, its clock stands, too.
func (m *machine) stop(d time.Duration, suspended bool) {
	m.w.note("machine %d stops for %v, with its clock: %v", m.number, d, suspended)
	m.stopped = max(m.stopped, m.w.now+int64(d))
	m.w.times.paused = true
	if suspended {
		m.w.noteFreeze(m)
		m.clock.setRate(m.w.now, 0)
		m.w.after(d, func() {
			if m.stopped <= m.w.now {
				m.clock.setRate(m.w.now, m.clock.drift)
			}
		})
	}
}

// stall keeps the disk from ending a sync for d.
func (m *machine) stall(d time.Duration) {
	m.w.note("machine %d has a disk that stalls for %v", m.number, d)
	m.stalled = max(m.stalled, m.w.now+int64(d))
}

// crash ends the process. The operating system keeps percent of what was not synced: all of it after kill -9.
func (m *machine) crash(percent int) {
	m.w.note("machine %d crashes, %d%% of its unsynced blocks are kept", m.number, percent)
	m.end()
	m.disk = m.disk.crash(percent, m.w.rng)
	m.tables.crash()
}

func (m *machine) end() {
	if p := m.process; p != nil {
		p.dead = true
		p.server.close()
		_ = p.log.Close()
		m.process = nil
		m.w.noteOutage()
	}
}
