package server

import (
	"runtime/debug"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/gctuner"
	"github.com/evald/evald/server/internal/stats"
)

// memoryUse counts the memory that maxmemory limits, reports it to INFO and MEMORY, and evicts keys (evict.go).
type memoryUse struct {
	config   *config.Table
	stats    *stats.Counters
	ks       *engine.Keyspace
	env      *command.Env
	clients  *clients
	gc       *gctuner.Tuner
	latency  *stats.Latency
	live     *liveQueries
	member   *member
	paused   *pauser
	scripts  *scripting.Runtime
	store    *Store
	triggers *trigger.Dispatcher
	ownUnit  func(f func()) (ok bool)
	indexes  indexMemory

	stuck   bool // the last round of eviction could free nothing
	heldUp  bool // a preempted unit had keys that the last call of evict needed
	limited bool // maxmemory was set at the last call of evict
	policy  engine.EvictPolicy
	startup int64 // bytes of the heap when the server was made

	indexWork   search.Pending // as of the last call of evict
	dataCeiling int64          // see reserveForIndexes; 0: none
}

// indexMemory is what memoryUse needs of search.Catalog.
type indexMemory interface {
	Memory() int64
	Pending() search.Pending
}

// used returns the bytes that maxmemory limits. They are counted, not measured. The process takes more: docs/operate/memory.md says
// what for.
func (m *memoryUse) used() int64 { return m.ks.UsedMemory() + m.overhead() }

// overhead is used without the data: the clients' buffers, live queries, libraries, and what an empty server takes.
func (m *memoryUse) overhead() int64 {
	libraries := m.scripts.LibraryMemory()
	if m.config.MaxMemory != 0 { // stored libraries load whatever their size, and must not displace all keys
		libraries = min(libraries, int64(m.config.MaxMemory)/2)
	}
	return m.startup + m.clients.memory + m.live.Memory() + libraries
}

// fits implements command.Env.Fits. With an eviction policy, other keys make room afterwards.
func (m *memoryUse) fits(total, more int64) bool {
	if m.config.MaxMemory == 0 {
		return true
	}
	if m.policy == engine.NoEviction {
		total = m.used() + m.indexWork.Reserved + more
	}
	return total <= int64(m.config.MaxMemory)
}

// indexRoom implements search.Catalog.Room.
func (m *memoryUse) indexRoom() search.Room {
	r := search.Room{Limit: int64(m.config.MaxMemory), Follower: !m.member.leads || m.ks.Linked(), Stuck: m.stuck}
	if r.Limit == 0 {
		return r
	}
	if m.policy != engine.NoEviction && !r.Follower && m.paused.until == 0 {
		r.Policy = m.config.MaxMemoryPolicy
	}
	_, foreign := m.ks.Foreign() // eviction does not make room for the keys of a slot move
	r.Used = m.used() - foreign
	return r
}

// pendingIndexWork returns what unfinished index work means for a write now.
func (m *memoryUse) pendingIndexWork() search.Pending {
	if m.config.MaxMemory == 0 || m.env.Loading {
		return search.Pending{}
	}
	return m.indexes.Pending()
}

// emptyServer is the most that counts for a server without data. Its heap may hold more: garbage, and in a test what the
// test itself has.
const emptyServer = 4 << 20

// measure counts the buffers of all clients again, since some may have got messages, and notes the peak.
func (m *memoryUse) measure() {
	for _, c := range m.clients.all {
		m.clients.recount(c)
	}
	m.stats.PeakMemory = max(m.stats.PeakMemory, m.used())
}

// watch is a step of the housekeeping. It notes the peak, and closes clients that have more than maxmemory-clients allows.
func (m *memoryUse) watch() {
	if m.config.MaxMemory != 0 || m.config.MaxMemoryClients != 0 { // it walks all clients
		m.measure()
		m.clients.evict()
	}
	m.stats.PeakMemory = max(m.stats.PeakMemory, m.used())
}

// Usage implements command.Memory.
func (m *memoryUse) Usage() command.MemoryUsage {
	h := gctuner.ReadHeap()
	m.measure()
	return command.MemoryUsage{
		Peak:      m.stats.PeakMemory,
		Used:      m.used(),
		Startup:   m.startup,
		Clients:   m.clients.memory,
		Allocated: h.Allocated,
		Active:    h.InUse,
		Resident:  h.Resident,
		RSS:       stats.ResidentSize(),
		Shares:    m.shares(),
	}
}

// StoreMemory is a Store that tells how much memory its buffers take, and how much they may take.
type StoreMemory interface {
	Memory() (used, limit int64)
}

// shares returns what the memory of the process is for, beside its program.
func (m *memoryUse) shares() []command.MemoryShare {
	maxMemory, clients := int64(m.config.MaxMemory), int64(m.config.MaxMemoryClients)
	if clients < 0 { // a percentage
		clients = maxMemory / 100 * -clients
	}
	lua := m.scripts.Info()
	list := []command.MemoryShare{
		{Name: "data", Bytes: m.ks.UsedMemory(), Limit: maxMemory},
		{Name: "clients", Bytes: m.clients.memory, Limit: clients},
		{Name: "scripts", Bytes: m.scripts.ActiveMemory(), Limit: int64(m.config.ScriptMaxMemory)},
		{Name: "libraries", Bytes: lua.LibraryMemory, Limit: lua.StateLimit},
		{Name: "undo", Bytes: int64(m.ks.TurnMemory()), Limit: int64(m.config.ScriptMaxMemory)},
		{Name: "garbage", Bytes: m.gc.Garbage(), Limit: m.gc.Headroom()},
	}
	if store, ok := (*m.store).(StoreMemory); ok {
		used, limit := store.Memory()
		list = append(list, command.MemoryShare{Name: "store", Bytes: used, Limit: limit})
	}
	return list
}

// Purge implements command.Memory. It takes as long as a collection.
func (*memoryUse) Purge() { debug.FreeOSMemory() }

// Report implements command.Memory.
func (*memoryUse) Report() string { return gctuner.Report() }
