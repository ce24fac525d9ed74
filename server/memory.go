package server

import (
	"runtime/debug"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/datatype/search"
	"github.com/evald/evald/server/internal/gctuner"
	"github.com/evald/evald/server/internal/stats"
)

// memoryUse has the sizes and rules that maxmemory and INFO need.
type memoryUse struct {
	stuck   bool // the last round of eviction could free nothing
	policy  engine.EvictPolicy
	startup int64 // bytes of the heap when the server was made
}

// usedMemory returns the bytes that maxmemory limits: the data, the clients' buffers, live queries, and what an empty server
// takes. They are counted, not measured. The process takes more: docs/operate/memory.md says what for.
func (s *Server) usedMemory() int64 {
	return s.memory.startup + s.ks.UsedMemory() + s.clients.memory + s.live.Memory()
}

// fits implements command.Env.Fits. With an eviction policy, other keys make room afterwards.
func (s *Server) fits(total, more int64) bool {
	if s.config.MaxMemory == 0 {
		return true
	}
	if s.memory.policy == engine.NoEviction {
		total = s.usedMemory() + more
	}
	return total <= int64(s.config.MaxMemory)
}

// indexRoom implements search.Catalog.Room.
func (s *Server) indexRoom() search.Room {
	r := search.Room{Limit: int64(s.config.MaxMemory), Follower: !s.member.leads || s.ks.Linked(), Stuck: s.memory.stuck}
	if r.Limit == 0 {
		return r
	}
	if s.memory.policy != engine.NoEviction && !r.Follower && s.paused.until == 0 {
		r.Policy = s.config.MaxMemoryPolicy
	}
	_, foreign := s.ks.Foreign() // eviction does not make room for the keys of a slot move
	r.Used = s.usedMemory() - foreign
	return r
}

// emptyServer is the most that counts for a server without data. Its heap may hold more: garbage, and in a test what the
// test itself has.
const emptyServer = 4 << 20

// measureMemory counts the buffers of all clients again, since some may have got messages, and notes the peak.
func (s *Server) measureMemory() {
	for _, c := range s.clients.all {
		s.clients.recount(c)
	}
	s.stats.PeakMemory = max(s.stats.PeakMemory, s.usedMemory())
}

// memoryReport gives the MEMORY command the sizes of the process.
type memoryReport Server

// Usage implements command.Memory.
func (m *memoryReport) Usage() command.MemoryUsage {
	s := (*Server)(m)
	h := gctuner.ReadHeap()
	s.measureMemory()
	return command.MemoryUsage{
		Peak:      s.stats.PeakMemory,
		Used:      s.usedMemory(),
		Startup:   s.memory.startup,
		Clients:   s.clients.memory,
		Allocated: h.Allocated,
		Active:    h.InUse,
		Resident:  h.Resident,
		RSS:       stats.ResidentSize(),
		Shares:    s.memoryShares(),
	}
}

// StoreMemory is a Store that tells how much memory its buffers take, and how much they may take.
type StoreMemory interface {
	Memory() (used, limit int64)
}

// memoryShares returns what the memory of the process is for, beside its program.
func (s *Server) memoryShares() []command.MemoryShare {
	maxMemory, clients := int64(s.config.MaxMemory), int64(s.config.MaxMemoryClients)
	if clients < 0 { // a percentage
		clients = maxMemory / 100 * -clients
	}
	list := []command.MemoryShare{
		{Name: "data", Bytes: s.ks.UsedMemory(), Limit: maxMemory},
		{Name: "clients", Bytes: s.clients.memory, Limit: clients},
		{Name: "scripts", Bytes: int64(s.scripts.Info().Memory), Limit: int64(s.config.ScriptMaxMemory)},
		{Name: "undo", Bytes: int64(s.ks.TurnMemory()), Limit: int64(s.config.ScriptMaxMemory)},
		{Name: "garbage", Bytes: s.gc.Garbage(), Limit: s.gc.Headroom()},
	}
	if m, ok := s.store.(StoreMemory); ok {
		used, limit := m.Memory()
		list = append(list, command.MemoryShare{Name: "store", Bytes: used, Limit: limit})
	}
	return list
}

// Purge implements command.Memory. It takes as long as a collection.
func (m *memoryReport) Purge() { debug.FreeOSMemory() }

// Report implements command.Memory.
func (m *memoryReport) Report() string { return gctuner.Report() }
