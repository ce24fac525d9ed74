package search

// Indexes under maxmemory: when a build waits for eviction, when it is stopped, and when it begins again.

import (
	"slices"

	"github.com/evald/evald/engine/command"
)

const (
	errIndexStopped command.Error = "OOM the index does not fit into maxmemory, so its build was stopped: " +
		"raise maxmemory or free memory, and it is built again"
	errIndexWaits command.Error = "OOM the index is incomplete until keys have been evicted: try again"
)

// Room describes the server's memory.
type Room struct {
	Used, Limit int64  // Limit is maxmemory; 0: none
	Policy      string // by which this node evicts at present; "": it does not
	Stuck       bool   // the last round of eviction could not free enough
	Follower    bool   // another server decides what is stored
}

// A stop describes the attempt to build an index that maxmemory has ended.
type stop struct {
	Room
	bytes    int64 // of the index by then
	keys     int   // in the database
	progress float64
}

// checkGrowth is by how many bytes an index grows between two checks of maxmemory.
const checkGrowth = 8 << 10

// limit returns the used memory at which a build stops. A full server is slightly above maxmemory, and must still get
// its indexes back after a restart, as must its followers. Once an index has been stopped, they do not all fit anyway, and
// keeping one more is not worth refusing writes.
func (cat *Catalog) limit(r Room, ix *index) int64 {
	if r.Follower || ix.established && cat.Stopped() == 0 {
		return r.Limit + r.Limit/16
	}
	return r.Limit
}

func (ix *index) progress() float64 {
	return min(0.99, float64(ix.scanned)/float64(1+ix.ks.DB(0).Len()))
}

// advance is ix.advance under maxmemory, which may stop this index or others. It returns false if eviction must run
// before any more work.
func (cat *Catalog) advance(ix *index, inCommand bool) bool {
	ix.advance()
	size := ix.memory()
	if !ix.building && len(ix.queue) == 0 {
		ix.settled, ix.established = size, true
	}
	if ix.checked = min(ix.checked, size); size < ix.checked+checkGrowth || cat.Room == nil {
		return true
	}
	ix.checked = size
	for {
		room := cat.Room()
		victim, runaway := cat.costliest(room)
		switch {
		case victim == nil:
			cat.evicting = false
			return true
		case room.Policy != "" && inCommand: // no key is evicted during a command
			return !runaway
		case room.Policy != "" && !(room.Stuck && cat.evicting):
			cat.evicting = true
			return false
		}
		cat.stop(victim, room)
	}
}

// costliest returns the index that must give way for the memory to be within its limit, or nil. Of the builds, that is
// the one that would end largest. A complete index gives way only in a runaway: writes that were admitted together, as
// in one script, have grown the indexes by a quarter of maxmemory, and the memory is as far above the limit.
func (cat *Catalog) costliest(room Room) (victim *index, runaway bool) {
	if room.Limit == 0 || room.Used <= room.Limit {
		return nil, false
	}
	var growth int64
	for _, ix := range cat.indexes {
		growth += max(0, ix.memory()-ix.settled)
	}
	runaway = min(growth, room.Used-room.Limit) > room.Limit/4
	most := 0.0
	for _, ix := range cat.indexes {
		cost := float64(ix.memory() - ix.settled)
		switch {
		case cost < checkGrowth || len(ix.snapshots) > 0:
			continue
		case ix.building && room.Used > cat.limit(room, ix):
			cost /= max(ix.progress(), 1e-9)
		case len(ix.queue) == 0 || !runaway:
			continue
		}
		if cost >= most {
			victim, most = ix, cost
		}
	}
	return victim, runaway
}

// stop frees the content of an index that is behind, and has no reader.
func (cat *Catalog) stop(ix *index, room Room) {
	s := &stop{Room: room, bytes: ix.memory(), keys: cat.ks.DB(0).Len(), progress: ix.progress()}
	ix.reset()
	ix.stopped, ix.building, ix.established, cat.evicting = s, false, false, false
	cat.Log.Warn("Stopped building a search index that does not fit into maxmemory. Its queries fail until there is enough memory",
		"index", ix.name, "index_bytes", s.bytes, "used_memory", room.Used, "maxmemory", room.Limit)
}

// Stopped counts the indexes that maxmemory has stopped.
func (cat *Catalog) Stopped() (n int) {
	for _, ix := range cat.indexes {
		if ix.stopped != nil {
			n++
		}
	}
	return n
}

// resumable returns a stopped index that has more room than it used in its last attempt, or nil. Such builds run one at a
// time, so that they do not stop each other. Each failure raises the mark, so the attempts end.
func (cat *Catalog) resumable() *index {
	if cat.Stopped() == 0 || slices.ContainsFunc(cat.indexes, func(ix *index) bool { return ix.building }) {
		return nil
	}
	room, keys := cat.Room(), cat.ks.DB(0).Len()
	for _, ix := range cat.indexes {
		s := ix.stopped
		if s == nil {
			continue
		}
		needed := int64(float64(s.bytes) * min(1, float64(keys+1)/float64(s.keys+1)))
		if room.Limit <= s.Limit { // used memory fluctuates
			needed += room.Limit / 64
		}
		if room.Limit == 0 || room.Policy != "" && room.Policy != s.Policy || cat.limit(room, ix)-room.Used > needed {
			return ix
		}
	}
	return nil
}
