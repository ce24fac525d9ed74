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
// policy.go has the rules. An idle server collects all garbage and returns the pages to the system, and so does a busy one that is far
// larger than its data (trim.go). GOGC in the environment switches all this off.
type Tuner struct {
	// Clustered gives a node without maxmemory more headroom. An allocation beyond the headroom makes every goroutine that
	// allocates wait for the end of the collection, the one that sends Raft heartbeats included.
	Clustered bool
	// Root is the file system from which Afford reads the memory of the cgroup and the machine.
	Root fs.FS

	guest     bool // Options.Guest: the collector is not the server's to set
	off       bool
	percent   int
	headroom  int64 // bytes of garbage
	samples   []metrics.Sample
	idle      int    // housekeeping rounds without commands
	allocated int64  // bytes so far, at the last Tick
	demand    int64  // see conditions
	calls     uint64 // commands so far, to see whether there are any

	container int64 // the cgroup's memory limit
	given     int64 // GOMEMLIMIT
	limit     int64 // Go's memory limit now, unless a script is confined
	confined  int   // housekeeping rounds until the limit of confine ends; 0: there is none
	bound     int64 // bytes of the process beyond which a script waits for a collection
	base      int64 // bytes of the process when that script was first confined; 0: a collection is awaited
	grown     int64 // by how much the script has exceeded base
	ceiling   ceiling
	trimmer   trimmer
	freed     chan struct{} // nil, or closed at the end of what free has started
}

// Indexes of Tuner.samples.
const (
	liveBytes = iota
	scannableBytes
	allocatedBytes
	objectBytes
	freeBytes
	releasedBytes
	totalBytes
)

const (
	garbageTicks   = 6  // a steady load causes a collection at most once in so many ticks, until the headroom reaches its bound
	idleRounds     = 35 // ticks without a command until the server counts as idle; the store releases its buffers within 30
	confinedRounds = 2  // housekeeping rounds after a script, in which its rows are written
)

// New returns a tuner. A guest shares its process, and leaves the collector's settings alone.
func New(guest bool) Tuner {
	g := Tuner{Root: os.DirFS("/"), guest: guest, off: guest || os.Getenv("GOGC") != "", percent: 100, headroom: defaultHeadroom}
	g.samples = goMetrics("/gc/heap/live:bytes", "/gc/scan/total:bytes", "/gc/heap/allocs:bytes", "/memory/classes/heap/objects:bytes",
		"/memory/classes/heap/free:bytes", "/memory/classes/heap/released:bytes", "/memory/classes/total:bytes")
	g.allocated = g.sample(allocatedBytes)
	g.given = debug.SetMemoryLimit(-1)
	g.limit, g.container = g.given, math.MaxInt64
	if !g.off {
		g.container = cgroupLimit(g.Root)
	}
	return g
}

// Share divides the cgroup's memory evenly among the shard processes in it.
func (g *Tuner) Share(processes int) { g.container /= int64(max(1, processes)) }

func (g *Tuner) sample(i int) int64 { return int64(g.samples[i].Value.Uint64()) }

// mapped updates the samples, and returns how many bytes the process has from the system.
func (g *Tuner) mapped() int64 {
	metrics.Read(g.samples)
	return g.sample(totalBytes) - g.sample(releasedBytes)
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
	if g.freeing() {
		return
	}
	if g.confined > 0 {
		g.relax()
	}
	if g.ceiling.tick(g.mapped()) {
		g.free(debug.FreeOSMemory)
	}
	if g.off {
		return
	}
	if calls != g.calls {
		g.calls, g.idle = calls, 0
	} else if g.idle++; g.idle == idleRounds {
		g.free(freeMemory)
	}
	c := g.observe(maxMemory)
	allocated := g.sample(allocatedBytes)
	c.demand = max(garbageTicks*(allocated-g.allocated), g.demand-g.demand/32)
	g.headroom = c.serving()
	g.demand, g.allocated = min(c.demand, g.headroom), allocated
	if !g.freeing() {
		g.pace(c, g.headroom)
		g.release(c, g.headroom)
	}
}

// Loading replaces Tick while the keyspace is loaded, and must be called after every few MB.
func (g *Tuner) Loading(maxMemory int) {
	if g.off || g.freeing() {
		return
	}
	c := g.observe(maxMemory)
	g.headroom = c.loading()
	g.pace(c, g.headroom)
	c.live += c.live / 16 // the heap grows until the next collection
	g.release(c, minHeadroom)
}

func (g *Tuner) observe(maxMemory int) conditions {
	metrics.Read(g.samples)
	return conditions{live: max(g.sample(liveBytes), 1<<20), scannable: g.sample(scannableBytes), maxMemory: int64(maxMemory),
		container: g.container, clustered: g.Clustered}
}

// pace sets GOGC. It ignores small changes.
func (g *Tuner) pace(c conditions, room int64) {
	want := c.percent(room)
	if diff := want - g.percent; diff > g.percent/8 || diff < -g.percent/8 {
		g.percent = want
		debug.SetGCPercent(want)
	}
}

// release sets Go's memory limit, unless Confine has. It too ignores small changes.
func (g *Tuner) release(c conditions, room int64) {
	if g.confined > 0 {
		return
	}
	limit := g.given
	if c.maxMemory > 0 {
		mapped := g.mapped()
		limit = min(limit, c.memoryLimit(room, mapped-g.sample(freeBytes)-g.sample(objectBytes)))
	}
	if diff := limit - g.limit; diff > limit/256 || diff < -limit/256 {
		g.limit = limit
		debug.SetMemoryLimit(limit)
	}
}

// Close gives the process back its own limit: another server may follow.
func (g *Tuner) Close() {
	if g.freed != nil {
		<-g.freed
	}
	if !g.guest {
		debug.SetMemoryLimit(g.given)
	}
}

// Garbage returns how many bytes have gathered since the last collection, with what was allocated and is in use.
func (g *Tuner) Garbage() int64 {
	metrics.Read(g.samples)
	return max(0, g.sample(objectBytes)-g.sample(liveBytes))
}

// Headroom returns how many bytes of garbage may accumulate between two collections.
func (g *Tuner) Headroom() int64 { return g.headroom }
