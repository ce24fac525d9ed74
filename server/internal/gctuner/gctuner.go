// Package gctuner sets the pace of Go's garbage collector from maxmemory and the load, and reports on the heap. Only the
// loop's goroutine may use a Tuner.
package gctuner

import (
	"io/fs"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// Tuner decides how much garbage may accumulate before Go collects it: the headroom. Go's own rule lets the heap double, which
// collects a small, busy heap many times a second, and lets a large one take twice its size.
//
// Without maxmemory the headroom follows the allocation rate and the heap's size, up to a bound. With maxmemory it is small, because
// the data themselves leave no garbage (engine/blocks.go), and it grows only if collections take much of the CPU time. An idle server
// collects all garbage and returns the pages to the system, and so does a busy one that is far larger than its data (trim.go). GOGC
// in the environment switches these rules off.
type Tuner struct {
	// Clustered gives a node without maxmemory more headroom. An allocation beyond the headroom makes every goroutine that
	// allocates wait for the end of the collection, the one that sends Raft heartbeats included.
	Clustered bool
	// Root is the file system from which Afford reads the memory of the cgroup and the machine.
	Root fs.FS

	guest     bool // Options.Guest: the collector is not the server's to set
	off       bool
	percent   int
	headroom  uint64 // bytes of garbage
	samples   []metrics.Sample
	spent     [2]float64 // seconds of all CPUs, and those of the collector, when Go last told
	took      float64    // seconds of the collector in the time before that
	since     float64    // seconds of all CPUs after it
	idle      int        // housekeeping rounds without commands
	allocated uint64     // bytes so far, at the last Tick
	demand    uint64     // bytes allocated in garbageTicks at the recent peak rate
	calls     uint64     // commands so far, to see whether there are any

	container int64 // the cgroup's memory limit
	given     int64 // GOMEMLIMIT
	limit     int64 // Go's memory limit now, unless a script is confined
	confined  int   // housekeeping rounds until the limit of confine ends; 0: there is none
	bound     int64 // bytes of the process beyond which a script waits for a collection
	base      int64 // bytes of the process when that script was first confined; 0: a collection is awaited
	grown     int64 // by how much the script has exceeded base
	ceiling   ceiling
	trimmer   trimmer
	total     []metrics.Sample
}

const (
	tickSeconds     = 0.1
	defaultHeadroom = 48 << 20
	clusterHeadroom = 512 << 20 // at most
	programBytes    = 40 << 20  // of the executable that can be resident
	minHeadroom     = 8 << 20
	leastHeadroom   = 4 << 20 // without maxmemory
	garbageTicks    = 6       // a steady load causes a collection at most once in so many ticks, until the headroom reaches its bound
	maxPercent      = 1200    // percent
	cpuWindow       = 0.5     // seconds over which the collector's share of the CPU time is measured
	idleRounds      = 35      // ticks without a command until the server counts as idle; the store releases its buffers within 30
	confinedRounds  = 2       // housekeeping rounds after a script, in which its rows are written
)

// New returns a tuner. A guest shares its process, and leaves the collector's settings alone.
func New(guest bool) Tuner {
	g := Tuner{Root: os.DirFS("/"), guest: guest, off: guest || os.Getenv("GOGC") != "", percent: 100, headroom: defaultHeadroom}
	g.samples = goMetrics("/gc/heap/live:bytes", "/cpu/classes/total:cpu-seconds", "/cpu/classes/gc/total:cpu-seconds",
		"/cpu/classes/gc/mark/idle:cpu-seconds", "/memory/classes/heap/objects:bytes", "/gc/heap/allocs:bytes")
	g.total = goMetrics("/memory/classes/total:bytes", "/memory/classes/heap/released:bytes", "/memory/classes/heap/free:bytes",
		"/memory/classes/heap/objects:bytes")
	metrics.Read(g.samples)
	g.allocated = g.samples[5].Value.Uint64()
	g.given = debug.SetMemoryLimit(-1)
	g.limit, g.container = g.given, math.MaxInt64
	if !g.off {
		g.container = cgroupLimit(g.Root)
	}
	return g
}

// Share divides the cgroup's memory evenly among the shard processes in it.
func (g *Tuner) Share(processes int) { g.container /= int64(max(1, processes)) }

// mapped returns how many bytes the process has from the system.
func (g *Tuner) mapped() int64 {
	metrics.Read(g.total)
	return int64(g.total[0].Value.Uint64() - g.total[1].Value.Uint64())
}

// Confine limits the garbage of a script while it runs and until its rows are written. The process may grow
// by little more than limit, the bytes that the script may have. Go's memory limit makes the collector work
// harder. If the script is faster all the same, confine returns a function that waits for a collection.
func (g *Tuner) Confine(limit int64, first bool) (wait func()) {
	if g.guest {
		return nil
	}
	now := g.mapped()
	g.confined = confinedRounds
	if much := max(limit/2, defaultHeadroom); first && g.grown > much && now > g.base+much {
		g.base, g.grown = 0, 0 // the garbage of the last script must not raise the bound of this one
		return debug.FreeOSMemory
	}
	if first || g.base == 0 {
		g.base, g.grown, g.bound = now, 0, now+max(limit+limit/8, defaultHeadroom)
		debug.SetMemoryLimit(min(g.given, g.bound, g.ceiling.soft()))
	}
	g.grown = max(g.grown, now-g.base)
	if now > g.bound {
		return runtime.GC
	}
	return nil
}

// relax counts the rounds since confine. After the last one it restores Go's memory limit.
func (g *Tuner) relax() {
	if g.confined--; g.confined == 0 {
		debug.SetMemoryLimit(g.limit)
	}
}

// Tick must be called ten times a second. calls is the number of commands so far.
func (g *Tuner) Tick(calls uint64, maxMemory int) {
	if g.confined > 0 {
		g.relax()
	}
	g.ceiling.tick(g.mapped())
	if g.off {
		return
	}
	if calls != g.calls {
		g.calls, g.idle = calls, 0
	} else if g.idle++; g.idle == idleRounds {
		go freeMemory()
	}
	metrics.Read(g.samples)
	live := max(g.samples[0].Value.Uint64(), 1<<20)
	g.measure(live, uint64(maxMemory))
	g.release(int64(live), int64(maxMemory))
	g.pace(g.headroom, live)
}

// pace lets room bytes of garbage accumulate on top of live bytes.
func (g *Tuner) pace(room, live uint64) {
	want := int(min(max(room*100/live, 1), maxPercent))
	if diff := want - g.percent; diff > g.percent/8 || diff < -g.percent/8 {
		g.percent = want
		debug.SetGCPercent(want)
	}
}

// Loading replaces Tick while the keyspace is loaded, and must be called after every few MB. Collections are rare while the
// heap is well below maxmemory and the cgroup's limit. Near these, garbage gets no more room than it has while serving.
func (g *Tuner) Loading(maxMemory int) {
	if g.off {
		return
	}
	metrics.Read(g.samples)
	live := max(int64(g.samples[0].Value.Uint64()), 1<<20)
	room := max(defaultHeadroom, live/4)
	if maxMemory > 0 {
		room = min(int64(maxMemory)-live, max(defaultHeadroom, live))
	}
	room = max(min(room, g.container/4*3-live), minHeadroom, live/16)
	g.pace(uint64(room), uint64(live))
	g.headroom = minHeadroom
	g.release(live+live/16, int64(maxMemory))
}

// release makes Go return free pages to the system. Go alone keeps a tenth of the heap for later, but it keeps the process
// below 95 % of its memory limit. So with maxmemory the limit follows from what the process needs: the data, the store's
// buffers, the headroom for garbage, and what Go itself takes. Beyond 97 % of the limit Go would collect more often.
func (g *Tuner) release(live, maxMemory int64) {
	if g.confined > 0 {
		return
	}
	limit := g.given
	if maxMemory > 0 {
		own := g.mapped() - int64(g.total[2].Value.Uint64()+g.total[3].Value.Uint64())
		need := max(live, maxMemory) + int64(g.headroom) + own
		limit = min(limit, need/96*100)
	}
	if diff := limit - g.limit; diff > limit/256 || diff < -limit/256 {
		g.limit = limit
		debug.SetMemoryLimit(limit)
	}
}

// Close gives the process back its own limit: another server may follow.
func (g *Tuner) Close() {
	if !g.guest {
		debug.SetMemoryLimit(g.given)
	}
}

// Garbage returns how many bytes have gathered since the last collection, with what was allocated and is in use.
func (g *Tuner) Garbage() int64 {
	metrics.Read(g.samples)
	return max(0, int64(g.samples[4].Value.Uint64())-int64(g.samples[0].Value.Uint64()))
}

// Headroom returns how many bytes of garbage may accumulate between two collections.
func (g *Tuner) Headroom() int64 { return int64(g.headroom) }

// measure sets the headroom for garbage. It is a matter of time against memory: a collection takes as long for little garbage
// as for much.
func (g *Tuner) measure(live, maxMemory uint64) {
	most := max(defaultHeadroom, live/8)
	if g.Clustered && maxMemory == 0 {
		most = max(most, min(live, clusterHeadroom))
	}
	if container := uint64(g.container) / 4 * 3; live+most > container {
		most = max(minHeadroom, live/32, container-min(container, live))
	}
	allocated := g.samples[5].Value.Uint64()
	g.demand, g.allocated = max(min(garbageTicks*(allocated-g.allocated), most), g.demand-g.demand/32), allocated
	if maxMemory == 0 {
		floor := live / 2
		if g.Clustered {
			floor = most
		}
		g.headroom = min(max(g.demand, floor, leastHeadroom), most)
		return
	}
	least := max(maxMemory/64, minHeadroom)
	// The heap's bound keeps the process below 1.2 times maxmemory. Go's own tables take up to 4%.
	bound := maxMemory + max(maxMemory/100*16, 5*minHeadroom+programBytes) - programBytes
	most = max(least, min(most, max(2*minHeadroom, maxMemory/16), max(bound, live)-live))
	cpus := float64(runtime.GOMAXPROCS(0))
	now := [2]float64{g.samples[1].Value.Float64(), g.samples[2].Value.Float64() - g.samples[3].Value.Float64()}
	g.since += tickSeconds * cpus
	if all := now[0] - g.spent[0]; all > cpuWindow*cpus { // Go counts at the end of a collection
		g.took = now[1] - g.spent[1]
		g.spent, g.since = now, 0
		if g.took > 0.06*all {
			g.headroom += g.headroom / 4
		}
	} else if g.took < 0.03*g.since {
		g.headroom -= g.headroom / 4
	}
	g.headroom = min(max(g.headroom, least), most)
}
